package demo

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// The video also passes a stage, and a last group checks what that hands on.
const (
	stageGroup wire.GroupName = "demo-stage"
	lastGroup  wire.GroupName = "demo-last"
)

// stageMeta is what the last group needs of a forwarded frame's meta.
type stageMeta struct {
	Index  int  `json:"index"`
	Passed bool `json:"passed"`
}

func (p Part) stageOptions() client.Consume {
	return client.Consume{Sources: []string{string(p.Source)}, Group: stageGroup, NodeTag: p.NodeTag, Forward: true, UntilEnd: true}
}

// forward is the stage. With emit, it stops at the video's middle frame and waits to be killed.
func forward(ctx context.Context, db *client.FrameDB, p Part, emit func(event) error) error {
	consumer, err := db.Consume(ctx, p.stageOptions())
	if err != nil {
		return err
	}
	defer consumer.Close()
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		var meta stageMeta
		if json.Unmarshal(frame.Meta, &meta) == nil && meta.Index == videoFrames/2 && emit != nil {
			err := emit(event{Holding: true})
			<-ctx.Done()
			return err
		}
		if err := frame.Forward(ctx, map[string]bool{"passed": true}); err != nil {
			return err
		}
	}
	return nil
}

// playStage runs the stage in a program, kills that halfway, and takes its place.
func playStage(ctx context.Context, db *client.FrameDB, o Options, p Part) error {
	messages := make(chan message)
	stage, err := start(o.Program, p, messages)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { stage.cmd.Process.Kill() })()
	for m := range messages {
		if m.event.Holding {
			o.Note("killed the stage " + string(stageGroup))
			stage.kill() // its exit follows in any case
		} else if m.ended && stage.killed {
			break
		} else if m.ended {
			return cmp.Or(ctx.Err(), m.err, error(wire.Errorf(wire.CodeInternal, "the stage ended too early")))
		}
	}
	return forward(ctx, db, p, nil)
}

// watchStage notes the frames behind the stage like watchVideo. Each must come once, and in order.
func watchStage(ctx context.Context, db *client.FrameDB, p Part, dst sums) error {
	source := wire.Stage{Group: stageGroup, Origin: p.Source}.Source()
	consumer, err := db.Consume(ctx, client.Consume{Sources: []string{string(source)}, Group: lastGroup, NodeTag: p.NodeTag, UntilEnd: true})
	if err != nil {
		return err
	}
	defer consumer.Close()
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		var meta stageMeta
		if json.Unmarshal(frame.Meta, &meta) != nil || meta != (stageMeta{len(dst), true}) {
			return wire.Errorf(wire.CodeInternal, "group %s got the meta %s in the place of frame %d", lastGroup, frame.Meta, len(dst))
		}
		_, size, _ := wire.ParseDataKey(frame.Key)
		dst[videoMeta(int64(meta.Index))+size] = sha256.Sum256(frame.Data)
	}
	return nil
}

// beginStage maps the stage's source. It returns false while an agent does not support stages.
func beginStage(ctx context.Context, db *client.FrameDB, o Options, p Part) (bool, error) {
	consumer, err := db.Consume(ctx, p.stageOptions())
	if err == nil {
		return true, consumer.Close()
	}
	if errors.Is(err, wire.ErrConflict) && wire.AsError(err).Field == "forward" {
		o.Note("the video passes no stage: " + err.Error())
		return false, nil
	}
	return false, err
}

// removeStage removes both groups, even if ctx has ended. Their consumers may take a moment to leave.
func removeStage(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpWait)
	defer cancel()
	for _, g := range []wire.GroupName{lastGroup, stageGroup} {
		_, err := c.RemoveGroup(ctx, g)
		for errors.Is(err, wire.ErrConflict) && retry.Sleep(ctx, 50*time.Millisecond) {
			_, err = c.RemoveGroup(ctx, g)
		}
		if err != nil && !errors.Is(err, wire.ErrNotFound) {
			return err
		}
	}
	return nil
}
