// Package state is FrameDB's replicated state: the tables, the commands that
// change them, Apply, which is a pure function of the log, and snapshots. It
// knows nothing of Raft, clocks or networks.
package state

import (
	"encoding/json"
	"errors"
	"sync/atomic"

	memdb "github.com/hashicorp/go-memdb"

	"github.com/framedb/framedb/client/wire"
)

// Result is the outcome of a command.
type Result struct {
	// Index is the log index at which the command was applied. A repeated request ID returns
	// the original index.
	Index uint64 `json:"index"`
	// Value is the result as JSON, empty where the command has none.
	Value json.RawMessage `json:"value,omitempty"`
	// Err says why the command was refused; nothing was changed then.
	Err *wire.Error `json:"error,omitempty"`
}

// State holds the tables. Only one goroutine may call Apply and Restore. All other methods
// are safe for concurrent use.
type State struct {
	tables atomic.Pointer[tables]
	events *history
}

// tables holds the database. Restore replaces it as a whole.
type tables struct {
	db       *memdb.MemDB
	replaced chan struct{} // closed when Restore replaces these tables
}

// New returns an empty state.
func New() *State {
	s := &State{events: newHistory()}
	s.tables.Store(&tables{db: newDB(), replaced: make(chan struct{})})
	return s
}

// View returns an immutable view of the current state. It never blocks.
func (s *State) View() *View {
	t := s.tables.Load()
	return newView(t.db.Txn(false), t.replaced)
}

// Entry is an envelope at its index in the log.
type Entry struct {
	Index    uint64
	Envelope []byte
}

// Apply decodes and applies one envelope at a log index. It never fails: a command that
// cannot be applied returns a Result with Err and changes nothing. This includes commands
// of an unknown type, so agents of different versions disagree only about such a command.
// To avoid that, propose a new command type only once every agent knows it.
func (s *State) Apply(index uint64, envelope []byte) Result {
	return s.ApplyAll([]Entry{{index, envelope}})[0]
}

// ApplyAll applies entries in index order. Views see all of them or none, and a batch
// costs little more than a single entry.
func (s *State) ApplyAll(entries []Entry) []Result {
	if results, ok := s.applyBatch(entries); ok {
		return results
	}
	// A command was refused after it had written, so the transaction was aborted. Apply the
	// entries one by one.
	results := make([]Result, 0, len(entries))
	for i := range entries {
		single, ok := s.applyBatch(entries[i : i+1])
		if !ok {
			s.refuse(entries[i], single[0])
		}
		results = append(results, single...)
	}
	return results
}

// applyBatch applies entries in one transaction. If a command is refused after it has
// written, it aborts and returns false; the last result is then that command's.
func (s *State) applyBatch(entries []Entry) (results []Result, ok bool) {
	t := newTx(s.tables.Load().db)
	defer t.txn.Abort()
	var commits []commit
	for _, e := range entries {
		t.begin(e.Index)
		env, res := t.run(e)
		results = append(results, res)
		if res.Err != nil && t.wrote {
			return results, false
		}
		t.remember(env, res)
		if len(t.changes) > 0 {
			commits = append(commits, commit{index: e.Index, changes: t.changes})
		}
	}
	t.commit()
	for _, c := range commits {
		s.events.add(c)
	}
	return results, true
}

// refuse records a refusal. It updates only the applied index and the request IDs.
func (s *State) refuse(e Entry, res Result) {
	t := newTx(s.tables.Load().db)
	t.begin(e.Index)
	if env, _, err := decode(e.Envelope); err == nil {
		t.remember(env, res)
	}
	t.commit()
}

// run applies one entry. It returns the result and the envelope to remember it under,
// which is empty if there is nothing to remember. Refusals are remembered too; otherwise a
// late duplicate of a refused request could succeed.
func (t *tx) run(e Entry) (Envelope, Result) {
	env, cmd, err := decode(e.Envelope)
	if err != nil {
		return Envelope{}, Result{Index: e.Index, Err: wire.AsError(err)}
	}
	if first, ok := t.remembered(env.RequestID); ok {
		return Envelope{}, first
	}
	res := Result{Index: e.Index}
	value, err := cmd.apply(t)
	if err == nil {
		t.settleStages()
	}
	if err == nil && value != nil {
		res.Value, err = encodeRow(value)
	}
	if err != nil {
		res = Result{Index: e.Index, Err: wire.AsError(err)}
	}
	return env, res
}

func decode(envelope []byte) (Envelope, applier, error) {
	env, err := Decode(envelope)
	if err != nil {
		return env, nil, err
	}
	if err := env.RequestID.Validate(); err != nil {
		return env, nil, err
	}
	read, ok := readers[env.Type]
	if !ok {
		return env, nil, wire.Errorf(wire.CodeInvalidArgument, "command %q is unknown to this agent: upgrade it", env.Type)
	}
	cmd, err := read(env.Body)
	return env, cmd, err
}

// applier is a command that can change the tables. If apply returns an error, its writes
// are discarded.
type applier interface {
	Command
	apply(*tx) (any, error)
}

// readers decode the body of each command type.
var readers = map[CommandType]func(json.RawMessage) (applier, error){
	CreateClusters{}.Type():   read[CreateClusters],
	UpdateCluster{}.Type():    read[UpdateCluster],
	RemoveCluster{}.Type():    read[RemoveCluster],
	PurgeCluster{}.Type():     read[PurgeCluster],
	ReportCluster{}.Type():    read[ReportCluster],
	PlaceMembers{}.Type():     read[PlaceMembers],
	ImportCluster{}.Type():    read[ImportCluster],
	AssignOwner{}.Type():      read[AssignOwner],
	ReportUnattended{}.Type(): read[ReportUnattended],
	ForgetLeftover{}.Type():   read[ForgetLeftover],
	CreateMapping{}.Type():    readCreateMapping,
	RemoveMapping{}.Type():    read[RemoveMapping],
	ReassignSource{}.Type():   read[ReassignSource],
	ReassignInstance{}.Type(): read[ReassignInstance],
	UpdateMetadata{}.Type():   read[UpdateMetadata],
	RegisterNode{}.Type():     read[RegisterNode],
	LabelNode{}.Type():        read[LabelNode],
	DrainNode{}.Type():        read[DrainNode],
	RemoveNode{}.Type():       read[RemoveNode],
	CreateStorage{}.Type():    read[CreateStorage],
	UpdateStorage{}.Type():    read[UpdateStorage],
	RemoveStorage{}.Type():    read[RemoveStorage],
	KeepStorage{}.Type():      read[KeepStorage],
	PurgeStorage{}.Type():     read[PurgeStorage],
	ReportStorage{}.Type():    read[ReportStorage],
	ChooseAddress{}.Type():    read[ChooseAddress],
	PutIngestion{}.Type():     read[PutIngestion],
	DeleteIngestion{}.Type():  read[DeleteIngestion],
	CreateGroup{}.Type():      read[CreateGroup],
	UpdateGroup{}.Type():      read[UpdateGroup],
	RemoveGroup{}.Type():      read[RemoveGroup],
	JoinGroup{}.Type():        read[JoinGroup],
	ReportGroups{}.Type():     read[ReportGroups],

	// Data format 5:
	PutRecordedStage{}.Type():    read[PutRecordedStage],
	DeleteRecordedStage{}.Type(): read[DeleteRecordedStage],

	RecordFeatureLevel{}.Type(): read[RecordFeatureLevel],
	SetPlaced{}.Type():          read[SetPlaced],

	// Data format 7:
	AdoptBucket{}.Type(): read[AdoptBucket],
	PutLink{}.Type():     read[PutLink],
	RemoveLink{}.Type():  read[RemoveLink],

	// Data format 9:
	MarkNodeDeleted{}.Type(): read[MarkNodeDeleted],

	// Data format 13:
	MoveBucket{}.Type(): read[MoveBucket],
	SetCopies{}.Type():  read[SetCopies],
	ReportCopy{}.Type(): read[ReportCopy],

	// Data format 14:
	CreateToken{}.Type(): read[CreateToken],
	RemoveToken{}.Type(): read[RemoveToken],
}

func read[C applier](body json.RawMessage) (applier, error) {
	var cmd C
	if err := json.Unmarshal(body, &cmd); err != nil {
		var typeErr *json.UnmarshalTypeError
		if errors.As(err, &typeErr) {
			return nil, wire.InField(typeErr.Field, wire.Errorf(wire.CodeInvalidArgument, "%s is no %s", typeErr.Value, typeErr.Type))
		}
		return nil, wire.Errorf(wire.CodeMalformed, "command body: %v", err)
	}
	return cmd, nil
}

func readCreateMapping(body json.RawMessage) (applier, error) {
	if m, plain := wire.ReadMapping(body); plain {
		// Unkeyed on purpose: a new field does not compile until it is copied here.
		return CreateMapping{m.Source, m.NodeTag, m.Cluster, m.Metadata, m.Placed}, nil
	}
	return read[CreateMapping](body)
}

// encodeRow is like json.Marshal, but has a fast path for mappings.
func encodeRow(row any) (json.RawMessage, error) {
	if m, ok := row.(*wire.Mapping); ok {
		return m.AppendJSON(make([]byte, 0, mappingSize+len(m.Metadata))), nil
	}
	return json.Marshal(row)
}

// mappingSize is the approximate JSON size of a mapping without metadata.
const mappingSize = 160
