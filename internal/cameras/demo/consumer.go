package demo

import (
	"context"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// consume receives frames as a member of its group. Taking the next frame acknowledges the
// previous one; a frame that this program holds when it dies goes to another member.
func consume(ctx context.Context, db *client.FrameDB, p Part, emit func(event) error) error {
	consumer, err := db.Consume(ctx, client.Consume{
		Sources:  []string{string(p.Source)},
		Group:    p.Group,
		KeepLast: maxFrames, // every frame, however slow the group is
		Spread:   true,      // the consumers share the frames of this one source
		NodeTag:  p.NodeTag,
	})
	if err != nil {
		return err
	}
	defer consumer.Close()
	if err := emit(event{Ready: true}); err != nil {
		return err
	}
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		key, _, _ := wire.ParseDataKey(frame.Key)
		if key != p.frame(key.Number) {
			continue // the frame belongs to another run
		}
		if p.Group == groups[0] && key.Number == uint64(p.Frames/2) && frame.Deliveries == 1 {
			err := emit(event{Holding: true}) // simulate a failure: hang until killed
			<-ctx.Done()
			return err
		}
		e := receivedEvent(key.Number, frame.Data)
		e.Deliveries = frame.Deliveries
		if err := emit(e); err != nil {
			return err
		}
	}
	return nil
}
