package configapi

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// placementFields holds the placement fields of a /framedb request.
type placementFields struct {
	// Selector is a node tag, or a Kubernetes node selector of the form {"framedb": tag}.
	Selector json.RawMessage `json:"node_selector"`
	Tag      *wire.NodeTag   `json:"node_tag"`
	TagCamel *wire.NodeTag   `json:"nodeTag"`
	// Node is a node name or a node tag. Clients of the first FrameDB use the tag as the
	// node's ID.
	Node *string `json:"node_id"`
}

// tag returns the requested node tag and the field that it came from. The selector takes
// precedence, then the tag. If no field is set, it returns CodeMissingField for want.
func (p *placementFields) tag(s *Compat, v *state.View, want string) (tag wire.NodeTag, field string, err error) {
	switch {
	case len(p.Selector) > 0 && !selectsNothing(p.Selector):
		field = "node_selector"
		tag, err = selectedTag(p.Selector)
	case p.Tag != nil:
		tag, field = *p.Tag, "node_tag"
	case p.TagCamel != nil:
		tag, field = *p.TagCamel, "nodeTag"
	case p.Node != nil:
		field = "node_id"
		tag, err = s.tagOfNode(v, *p.Node)
	default:
		return "", want, wire.InField(want, wire.Errorf(wire.CodeMissingField, "is required"))
	}
	if err == nil {
		err = tag.Validate()
	}
	if err != nil {
		err = wire.InField(field, err)
	}
	return tag, field, err
}

// selectsNothing reports whether the selector is {}, which clients send along with
// node_id.
func selectsNothing(selector json.RawMessage) bool {
	var labels map[string]json.RawMessage
	return json.Unmarshal(selector, &labels) == nil && len(labels) == 0
}

func selectedTag(selector json.RawMessage) (wire.NodeTag, error) {
	var tag wire.NodeTag
	if json.Unmarshal(selector, &tag) == nil {
		return tag, nil
	}
	var labels map[string]wire.NodeTag
	if err := json.Unmarshal(selector, &labels); err != nil || labels[nodeLabel] == "" {
		return "", wire.Errorf(wire.CodeInvalidArgument, "give a node tag, or {%q: a node tag}", nodeLabel)
	}
	return labels[nodeLabel], nil
}

// tagOfNode returns the most specific tag of the node named id, which is the tag that the
// fewest nodes carry. In a tie, the first tag wins. If id is not a node name but a tag
// that some node carries, tagOfNode returns that tag.
//
// Errors: ErrInvalidArgument (malformed id), ErrNotFound, ErrNoLiveNode (the node is dead
// or has no tag).
func (s *Compat) tagOfNode(v *state.View, id string) (wire.NodeTag, error) {
	if err := wire.NodeTag(id).Validate(); err != nil && wire.NodeName(id).Validate() != nil {
		return "", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid node name or node tag", web.Clip(id))
	}
	node, registered := v.Node(wire.NodeName(id))
	switch {
	case !registered && len(v.NodesWithTag(wire.NodeTag(id))) > 0:
		return wire.NodeTag(id), nil
	case !registered:
		return "", wire.Errorf(wire.CodeNotFound, "no node has the name or the node tag %q", id)
	case !s.cfg.Control.Alive(node.Name):
		return "", wire.Errorf(wire.CodeNoLiveNode, "node %q does not answer: start its agent", id)
	case len(node.AllTags()) == 0:
		return "", wire.Errorf(wire.CodeNoLiveNode, "node %q carries no node tag: label it", id)
	}
	return slices.MinFunc(node.AllTags(), func(a, b wire.NodeTag) int {
		return len(v.NodesWithTag(a)) - len(v.NodesWithTag(b))
	}), nil
}

// redisConfig holds the redis.conf parameters of a /framedb request. A value is a string,
// a number, or a boolean for yes or no.
type redisConfig map[string]json.RawMessage

// UnmarshalJSON also reads lines as in redis.conf: ["maxmemory 256mb"].
func (r *redisConfig) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		return json.Unmarshal(text, (*map[string]json.RawMessage)(r))
	}
	var lines []string
	if err := json.Unmarshal(text, &lines); err != nil {
		return err
	}
	*r = redisConfig{}
	for _, line := range lines {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		quoted, err := json.Marshal(strings.Trim(strings.Join(words[1:], " "), `"'`))
		if err != nil {
			return err
		}
		(*r)[strings.ToLower(words[0])] = quoted
	}
	return nil
}

// update converts the parameters to a cluster update. The Field of an error has the form
// <field>.<parameter>.
func (r redisConfig) update(field string) (wire.UpdateCluster, error) {
	settings := wire.RedisSettings{}
	for name, raw := range r {
		var text string
		switch {
		case json.Unmarshal(raw, &text) == nil:
		case string(raw) == "true":
			text = "yes"
		case string(raw) == "false":
			text = "no"
		case strings.ContainsRune("-0123456789", rune(raw[0])):
			text = string(raw)
		default:
			return wire.UpdateCluster{}, wire.InField(web.JoinField(field, name), wire.Errorf(wire.CodeInvalidArgument, "want a string, a number, or true or false, got %s", web.KindOf(raw[0])))
		}
		settings[name] = text
	}
	u, err := wire.RedisUpdate(settings)
	if err != nil {
		return u, wire.InField(web.JoinField(field, wire.AsError(err).Field), err)
	}
	return u, nil
}

// filter is the optional body of a GET that narrows a list.
type filter struct {
	ID  wire.FrameDBID `json:"framedb_id"`
	Tag wire.NodeTag   `json:"node_tag"`
	// Node is a node's name or a node tag, as in place.
	Node   string     `json:"node_id"`
	Status wire.Phase `json:"status"`
}

func filterOf(c *gin.Context) (f filter, err error) {
	if c.Request.ContentLength == 0 {
		return f, nil
	}
	body, err := web.ReadBody(c, wire.MaxBody, web.EagerBody)
	if err != nil || len(body) == 0 {
		return f, err
	}
	read := web.NewDecoder[filter](false, nil)
	err = read.Decode(body, &f)
	return f, err
}

func (f *filter) matches(id wire.FrameDBID, tag wire.NodeTag, node wire.NodeName, status wire.Phase) bool {
	return (f.ID == "" || f.ID == id) && (f.Tag == "" || f.Tag == tag) && (f.Status == "" || f.Status == status) &&
		(f.Node == "" || f.Node == string(node) || f.Node == string(tag))
}

// redisSpelling maps the store's field names to Redis parameter names.
func redisSpelling(field string) map[string]string {
	return map[string]string{"max_memory": web.JoinField(field, "maxmemory"), "max_memory_policy": web.JoinField(field, "maxmemory-policy")}
}

// redisConfigOf returns all Redis parameters that a spec sets.
func redisConfigOf(spec *wire.ClusterSpec) map[string]any {
	all := map[string]any{
		"maxmemory": spec.MaxMemory, "maxmemory-policy": spec.MaxMemoryPolicy,
		"appendonly": map[bool]string{true: "yes", false: "no"}[spec.Backup],
	}
	for name, value := range spec.Settings {
		all[name] = value
	}
	return all
}
