package groupstore

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/memory/resp"
)

// minDataRate is the least rate at which Redis must take named data, in bytes per second.
const minDataRate = 4 << 20

// parseNamed returns the named data in an entry's list of sizes.
func parseNamed(sizes string) (named []wire.NamedData) {
	for suffix := range strings.SplitSeq(sizes, ",") {
		if data, ok := framekeys.ParseNamedSuffix(suffix); ok {
			named = append(named, data)
		}
	}
	return named
}

// NamesOf returns the sorted names of the data that a frame carries.
func NamesOf(d *Delivery) (names []string) {
	for _, data := range d.named {
		names = append(names, data.Name)
	}
	slices.Sort(names)
	return names
}

// FindData returns the key and the format of a frame's named data.
//
// Errors: ErrNotFound.
func FindData(d *Delivery, name string) (key, format string, err error) {
	for _, data := range d.named {
		if data.Name == name {
			return d.Frame.Data(framekeys.NamedSuffix(data)), data.Format, nil
		}
	}
	return "", "", wire.InField("name", wire.Errorf(wire.CodeNotFound, "frame %s carries no %.100q: its names are %q", ID(d), name, NamesOf(d)))
}

// CheckData checks what [wire.Forward.Validate] cannot know without the frame.
//
// Errors: ErrInvalidArgument, ErrTooLarge.
func CheckData(d *Delivery, changes []wire.NamedData) error {
	names := NamesOf(d)
	count := len(names)
	for _, data := range changes {
		if slices.Contains(d.Sizes, data.Name) {
			return wire.InField("data", wire.Errorf(wire.CodeInvalidArgument, "%q is a size of the frame: give another name", data.Name))
		}
		if slices.Contains(names, data.Name) {
			count--
		}
		if !data.Remove {
			count++
		}
	}

	if count > wire.MaxDataNames {
		return wire.InField("data", wire.Errorf(wire.CodeTooLarge, "the frame would carry %d names, which exceeds the limit of %d: remove some", count, wire.MaxDataNames))
	}
	return nil
}

// dataArgs returns the arguments of group_forward that change named data. A replaced name is removed and added.
func dataArgs(changes []wire.NamedData) (removed, added string, values [][]byte) {
	var names, suffixes []string
	for _, data := range changes {
		names = append(names, data.Name)
		if !data.Remove {
			suffixes = append(suffixes, framekeys.NamedSuffix(data))
			values = append(values, data.Bytes)
		}
	}
	return "," + strings.Join(names, ",") + ",", strings.Join(suffixes, ","), values
}

// callForward calls group_forward with the values of its data.
func (st Store) callForward(ctx context.Context, args []string, values [][]byte) (reply any, err error) {
	var size int64
	for _, value := range values {
		size += int64(len(value))
	}

	wait := replicawait.Wait{}.OfWrite(st.master, size)
	if len(values) == 0 && !wait.IsNeeded() {
		return st.call(ctx, fnForward, args)
	}

	timeout := redismaster.StallTimeout + time.Duration(size)*time.Second/minDataRate
	err = st.master.Do(ctx, true, func(cn *redismaster.Conn) (err error) {
		end := cn.Within(ctx, timeout)
		reply, err = Library.Invoke(cn, fnForward, func(command, target string) (any, error) {
			return callWithValues(cn, append([]string{command, target, "0"}, args...), values)
		})
		if !end() {
			cn.Broken = true
		}
		if err != nil || reply == replyUnplanned || !wait.IsNeeded() {
			return err
		}
		return awaitReplicas(ctx, cn, wait, reply == replyNotHeld)
	})
	return reply, err
}

// awaitReplicas follows a forward on cn. If the master changes meanwhile, its error makes the
// caller repeat the forward on the new master.
func awaitReplicas(ctx context.Context, cn *redismaster.Conn, wait replicawait.Write, isRepetition bool) error {
	if isRepetition { // it has written nothing; see replicawait.Channel
		err := cn.WithContext(ctx, func() error {
			cn.Command("PUBLISH", replicawait.Channel, "")
			_, err := cn.Replies(1)
			return err
		})
		if err != nil {
			return err
		}
	}

	err := cn.AwaitReplicas(ctx, wait)
	if replicawait.IsUnconfirmed(err) {
		return redismaster.Final(err)
	}
	return err
}

// callWithValues sends a call with its named data, if it has any.
func callWithValues(cn *redismaster.Conn, call []string, values [][]byte) (any, error) {
	if len(values) > 0 {
		if reply, err := callWithKeys(cn, call, values); resp.CodeOf(err) != "OOM" {
			return reply, err
		}
	}
	return callWithArgs(cn, call, values)
}

// callWithKeys passes values in keys that exist only within a transaction. Lua would copy arguments twice.
func callWithKeys(cn *redismaster.Conn, call []string, values [][]byte) (any, error) {
	unlink := []string{"UNLINK"}
	cn.Command("MULTI")
	for i, value := range values {
		key := "framedb:incoming:" + strconv.Itoa(i+1)
		unlink = append(unlink, key)
		cn.Begin(3)
		cn.Arg("SET")
		cn.Arg(key)
		cn.Value(value)
	}
	cn.Command(call...)
	cn.Command(unlink...)
	cn.Command("EXEC")

	replies, err := cn.Replies(len(values) + 4)
	if resp.CodeOf(err) == "EXECABORT" { // the server has become full, or a replica, since the values were queued
		return callWithArgs(cn, call, values)
	}
	if err != nil {
		return nil, err
	}

	results, _ := replies[len(replies)-1].([]any)
	if len(results) != len(values)+2 {
		return nil, resp.ErrProtocol
	}
	if refusal, failed := results[len(values)].(resp.Error); failed {
		return nil, refusal
	}
	return results[len(values)], nil
}

// callWithArgs passes values as further arguments, which a full Redis accepts too.
func callWithArgs(cn *redismaster.Conn, call []string, values [][]byte) (any, error) {
	cn.Begin(len(call) + len(values))
	for _, arg := range call {
		cn.Arg(arg)
	}
	for _, value := range values {
		cn.Value(value)
	}

	if err := cn.Flush(); err != nil {
		return nil, err
	}
	return cn.Reply(redismaster.MaxReply)
}
