// Package client is the Go client for FrameDB, a distributed store that keeps videos, images and
// text on the node that processes them, in memory or on disk. A program writes and reads objects
// in any instance by its ID ([Client.Objects]), and shares frames by reference counts
// ([FrameDB.PutFrame], [FrameDB.GetFramesFrom]). It can also consume the frames of cameras
// ([FrameDB.Consume]), and run a function over stored files ([Client.Job]).
//
// [Client] is the control plane. It manages and watches clusters, instances, mappings and
// nodes through the v1 API of any agent. [FrameDB] is the data path. It finds a source's
// Redis master and reads, writes and releases frames there directly. [Open] creates both:
//
//	db, err := client.Open(ctx, client.Config{})
//
// # Objects
//
// [Client.Objects] stores data that has no reference count, such as documents, models and
// recordings. It takes the ID of a bucket, of another persistent instance, or of a cluster.
// An object is written through an io.Writer ([objects.Store.Create]), read through an fs.FS
// ([objects.Store.FS]), and listed in a loop ([objects.Store.All]), as the first example shows.
// The folder examples/objects has a complete program with Put and Get.
//
// # Writing frames
//
// Use [FrameDB.PutFrame], unless one of the others fits better:
//
//	call          path           repeats are skipped   use it for
//	PutFrame      to Redis       no                    one frame in all its sizes
//	StoreOnce     to Redis       yes                   batches, and writers that retry after any error
//	Ingest        via an agent   yes                   batches that must survive an outage of Redis: the agent spools them
//	IngestStream  via an agent   yes                   the same for a camera: it queues frames and forms the batches
//	WriteFrame    via an agent   no                    one size on one node tag, with a count of your own
//	PushSync      to Redis       no                    values under any keys, without counts, as in the first FrameDB
//
// [FrameDB.PutFrame], [FrameDB.StoreOnce] and [FrameDB.PushSync] need access to Redis and
// its password. [Client.Ingest], [Client.IngestStream] and [Client.WriteFrame] need only an
// agent. A repeat has the same key or ID and the same bytes, and comes within ten minutes.
//
// # Consuming frames
//
// [FrameDB.Consume] delivers each new frame of the given sources. Programs in one consumer
// group share the frames. If one program does not finish a frame, another receives it:
//
//	consumer, err := db.Consume(ctx, client.Consume{Sources: []string{"camera-*"}, Group: "detector"})
//	…
//	defer consumer.Close()
//	for frame, err := range consumer.All() {
//		…
//	}
//
// A program that knows a frame's key can read it with [FrameDB.GetFramesFrom], or without a
// copy with [FrameDB.ViewFrames]. It then releases the frame with [FrameDB.DecrBatchKeys].
//
// # Jobs
//
// [Job.Run] calls a function for each object of a folder that has no result yet, and stores
// what it returns. Programs that run the same job share the work, and resume it after a crash.
// [Client.LinkDirectory] and [Client.JobOn] give a job on a directory, and the address
// [PersonalAddr] starts the user's own agent for it.
//
// # Agents
//
// Every agent serves the whole deployment. Given one reachable address, the client
// discovers the other agents. It prefers the local agent and fails over within a second if
// an agent dies or freezes. A client always reads its own writes, and watches resume at
// the new agent without gaps.
//
// An agent without a leader has stale mappings, so within 10 s the client reads them from
// another agent, if any has a leader. If such an agent refuses a change, all calls go to
// another for up to 30 s. Calls to known clusters continue while the agent is down.
//
// # Errors
//
// Errors from an agent are of type [*wire.Error]. Test for them with errors.Is, as in
// errors.Is(err, wire.ErrNotFound). Besides the errors that it documents, any method may
// return the context's error or one of these:
//
//   - ErrUnavailable: no agent could be reached, or it is still starting;
//     nothing was changed.
//   - ErrNoLeader: there was no Raft leader for as long as Config.RetryFor;
//     nothing was changed.
//   - ErrOutcomeUnknown: a change was sent but not confirmed. Retry with the
//     same ID (see [WithRequestID]), or check the state first.
//   - ErrOverloaded: the agents were overloaded for longer than Config.RetryFor.
//   - ErrTimeout, which wraps context.DeadlineExceeded: ctx's deadline passed;
//     a change that was being made may have happened.
//
// See DESIGN.md for what is retried and why that is safe.
package client
