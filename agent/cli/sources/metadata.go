package sources

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// metadataFlags are the ways to give a mapping's metadata.
type metadataFlags struct {
	object   string
	sizes    []string
	refCount int
	groups   bool
	history  int
	local    bool
}

func (m *metadataFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&m.object, "metadata", "", "a JSON object")
	cmd.Flags().StringSliceVar(&m.sizes, "sizes", nil, "the sizes that the source writes, such as 1920x1080,608x608")
	cmd.Flags().IntVar(&m.refCount, "ref-count", 0, "number of programs that decrement each frame's reference count themselves")
	cmd.Flags().BoolVar(&m.groups, "groups", false, "deliver the source's frames to consumer groups (framedb consume)")
	cmd.Flags().BoolVar(&m.local, "local", false, "with --groups: keep the pixels only in the node's shared memory; they are not replicated, and are lost when its agent ends")
	cmd.Flags().IntVar(&m.history, "history", 1, "with --groups: how many of the newest frames are kept for consume --last")
}

func (m *metadataFlags) given(cmd *cobra.Command) bool {
	f := cmd.Flags()
	return f.Changed("metadata") || f.Changed("sizes") || f.Changed("ref-count") || f.Changed("groups") || f.Changed("history") || f.Changed("local")
}

// merge applies the flags to the old metadata. It returns nil if the result is empty.
func (m *metadataFlags) merge(cmd *cobra.Command, old json.RawMessage) (json.RawMessage, error) {
	object := map[string]json.RawMessage{}
	if cmd.Flags().Changed("metadata") {
		old = json.RawMessage(m.object)
	}
	if len(old) > 0 {
		if err := json.Unmarshal(old, &object); err != nil {
			return nil, command.Usagef(cmd, "--metadata is not a JSON object: %v", err)
		}
	}
	if object == nil { // the JSON was null
		object = map[string]json.RawMessage{}
	}
	if err := command.CheckSizes(cmd, "sizes", m.sizes); err != nil {
		return nil, err
	}
	put := func(flag, key string, v any) {
		if cmd.Flags().Changed(flag) {
			object[key], _ = json.Marshal(v) // encoding a list of strings or a number cannot fail
		}
	}
	put("sizes", "sizes", m.sizes)
	if err := m.count(cmd, object); err != nil {
		return nil, err
	}
	if cmd.Flags().Changed("history") && string(object["groups"]) != "true" {
		return nil, command.Usagef(cmd, "--history needs --groups")
	}
	put("history", "history", m.history)
	if put("local", metadata.LocalField, m.local); cmd.Flags().Changed("local") && !m.local {
		delete(object, metadata.LocalField)
	}
	if string(object[metadata.LocalField]) == "true" && string(object["groups"]) != "true" {
		return nil, command.Usagef(cmd, "a local source needs --groups: give that too, or --local=false")
	}
	if len(object) == 0 {
		return nil, nil
	}
	return json.Marshal(object)
}

func sourceMetadata(a *command.App) *cobra.Command {
	var flags metadataFlags
	cmd := withMapping(a, &cobra.Command{
		Use:   "metadata SOURCE",
		Short: "Show a mapping's metadata, or change it",
		Long: `Show a mapping's metadata. With --sizes or --ref-count, change that part of it;
with --metadata, replace all of it.

While a value is invalid, agents use its default, and clients may refuse to write directly
to Redis. With a ref_count of 0, frame put still stores a frame, with a count of 1.`,
	}, func(ctx context.Context, s *command.Session, m wire.Mapping, _ []string) error {
		if flags.given(s.Cmd) {
			object, err := flags.merge(s.Cmd, m.Metadata)
			if err != nil {
				return err
			}
			if len(object) == 0 {
				object = json.RawMessage("{}")
			}
			if m, err = s.Client.UpdateMapping(ctx, m.Source, m.NodeTag, wire.UpdateMapping{Metadata: object}); err != nil {
				return err
			}
		}
		if len(m.Metadata) == 0 {
			m.Metadata = json.RawMessage("{}")
		}
		return s.Print(m.Metadata, func() { fmt.Fprintln(s.Out, string(m.Metadata)) })
	})
	flags.add(cmd)
	return cmd
}

// count sets "groups" and "ref_count". All groups together hold one reference to each
// frame, in addition to those of programs that decrement the count themselves.
func (m *metadataFlags) count(cmd *cobra.Command, object map[string]json.RawMessage) error {
	encoded, _ := json.Marshal(object) // cannot fail: all values are valid JSON
	old := metadata.Parse(encoded)
	if err := old.GroupsErr; err != nil {
		return command.Usagef(cmd, "%v", err)
	}
	if err := old.RefCountErr; err != nil && !cmd.Flags().Changed("ref-count") {
		return command.Usagef(cmd, "%v, or correct it with --ref-count", err)
	}
	own, groups := 0, old.Groups
	switch {
	case cmd.Flags().Changed("ref-count"):
		own = m.refCount
	case !cmd.Flags().Changed("groups"):
		return nil
	case old.HasRefCount && old.Groups:
		own = int(old.RefCount) - 1
	case old.HasRefCount:
		own = int(old.RefCount)
	}
	if cmd.Flags().Changed("groups") {
		groups = m.groups
	}
	delete(object, "groups")
	if groups {
		object["groups"] = json.RawMessage("true")
		own++
	}
	if own == 0 && !cmd.Flags().Changed("ref-count") {
		delete(object, "ref_count") // 0 would mean that nothing is written
		return nil
	}
	object["ref_count"] = json.RawMessage(strconv.Itoa(own))
	return nil
}
