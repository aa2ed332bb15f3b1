package wire

// A run is a finite sequence of frames of one source, such as those of a video file. Its
// awaited groups get every frame, and consumers learn of its end. The writer sends the frames
// to /v1/ingest with spool=false, and repeats PUT /v1/runs/{source} with an [UpdateRun] at
// least every two seconds.

// Limits of a run.
const (
	// RunWindow is the number of unacknowledged frames at which a run's writer pauses.
	RunWindow = 64
	// MaxRunWindow bounds UpdateRun.Window and Run.Window.
	MaxRunWindow = 4096
	// MaxAwaited bounds UpdateRun.WaitFor.
	MaxAwaited = 100
	// MaxRunError bounds UpdateRun.Error, in bytes.
	MaxRunError = 1024
)

// RunState is the phase of a run.
type RunState string

// The phases of a run, in order.
const (
	RunWaiting RunState = "waiting" // for consumers
	RunRunning RunState = "running"
	RunEnded   RunState = "ended"
)

// UpdateRun is the body of PUT /v1/runs/{source}. It is the writer's whole state, so it may be
// sent repeatedly and to any agent.
type UpdateRun struct {
	// Run is an ID chosen by the writer: 16 to 64 letters and digits.
	Run string `json:"run"`
	// WaitFor names the groups that must get every frame, of the source or of the stages behind it.
	// The stages before such a group are awaited too. The default is the permanent groups of those
	// sources and their named groups with consumers, or else the first named group that appears.
	WaitFor []GroupName `json:"wait_for,omitempty"`
	// AwaitReaders extends the default of WaitFor: the run also waits until each awaited stage has a
	// reader or a recording.
	AwaitReaders bool `json:"await_readers,omitempty"`
	// Job is the same for all runs that resume one another: 16 to 64 letters and digits. A run replaces
	// an earlier one of its job at once. Its frames and its end reach only the consumers that were
	// connected at one of its writer's requests.
	Job string `json:"job,omitempty"`
	// Unordered lets stages with spread hand each frame on at once.
	Unordered bool `json:"unordered,omitempty"`
	// Window sets Run.Window. With 0, that follows the consumers' batches.
	Window int `json:"window,omitempty"`
	// NameFailures asks for RunProgress.Failed. It must be set from the first request on.
	NameFailures bool `json:"name_failures,omitempty"`
	// Noted names frames of RunProgress.Failed that later answers need not repeat.
	Noted []string `json:"noted,omitempty"`
	// Clusters repeats Run.Clusters. It is empty until the run has started.
	Clusters []ClusterName `json:"clusters,omitempty"`
	// Frames counts the frames that are stored.
	Frames int64 `json:"frames,omitempty"`
	// UntilDone delays the response until Run.Done is at least this value, or the request's wait
	// time has passed.
	UntilDone *int64 `json:"until_done,omitempty"`
	// Progress asks for Run.Progress. Frames must then be exact, with no frame on its way.
	Progress bool `json:"progress,omitempty"`
	// End means that no frame follows. The run ends when the awaited groups have finished.
	End bool `json:"end,omitempty"`
	// Abort ends the run at once. It needs Error.
	Abort bool `json:"abort,omitempty"`
	// Error tells consumers why the run is incomplete. It needs End or Abort.
	Error string `json:"error,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field.
func (u *UpdateRun) Validate() error {
	switch {
	case !isRunID(u.Run):
		return InField("run", Errorf(CodeInvalidArgument, "give 16 to 64 letters and digits"))
	case u.Job != "" && !isRunID(u.Job):
		return InField("job", Errorf(CodeInvalidArgument, "give 16 to 64 letters and digits"))
	case u.Window < 0 || u.Window > MaxRunWindow:
		return InField("window", Errorf(CodeInvalidArgument, "%d is out of range: give 1 to %d frames", u.Window, MaxRunWindow))
	case len(u.Noted) > MaxRunWindow:
		return InField("noted", Errorf(CodeInvalidArgument, "%d frames are too many: give at most %d", len(u.Noted), MaxRunWindow))
	case len(u.WaitFor) > MaxAwaited:
		return InField("wait_for", Errorf(CodeInvalidArgument, "%d groups are too many: give at most %d", len(u.WaitFor), MaxAwaited))
	case u.Frames < 0 || u.Frames > 1<<40:
		return InField("frames", Errorf(CodeInvalidArgument, "%d is out of range: give the number of stored frames", u.Frames))
	case len(u.Error) > MaxRunError:
		return InField("error", Errorf(CodeInvalidArgument, "%d bytes are too many: give at most %d", len(u.Error), MaxRunError))
	case u.Abort && u.Error == "":
		return InField("error", Errorf(CodeInvalidArgument, "give the reason for abort"))
	case u.Error != "" && !u.End && !u.Abort:
		return InField("error", Errorf(CodeInvalidArgument, "give end or abort as well"))
	case len(u.Clusters) == 0 && (u.End || u.Frames > 0):
		return InField("clusters", Errorf(CodeInvalidArgument, "repeat the clusters of the answer that started the run"))
	}
	for _, g := range u.WaitFor {
		if err := g.Validate(); err != nil {
			return InField("wait_for", err)
		}
	}
	for _, c := range u.Clusters {
		if err := c.Validate(); err != nil {
			return InField("clusters", err)
		}
	}
	return nil
}

func isRunID(id string) bool {
	return len(id) >= 16 && len(id) <= 64 && consistsOf(id, isAlphanumeric, "")
}

// Run is the response to an [UpdateRun].
type Run struct {
	State RunState `json:"state"`
	// Awaited lists the groups that get every frame. Missing lists those without a consumer.
	Awaited []GroupName `json:"awaited,omitempty"`
	Missing []GroupName `json:"missing,omitempty"`
	// Unread lists the stages for whose readers the run waits; see UpdateRun.AwaitReaders.
	Unread []GroupName `json:"unread,omitempty"`
	// Clusters lists the clusters of a run that has started.
	Clusters []ClusterName `json:"clusters,omitempty"`
	// Done counts the frames that all awaited groups have finished: the stored frames
	// minus the largest number of unacknowledged frames in a group, summed over the stages. It is negative if a group
	// still has frames from before the run. The writer pauses while it is Window frames or
	// MaxBytes bytes ahead of Done.
	Done int64 `json:"done"`
	// Announced counts the frames that the source has got since the run began, on the cluster that has
	// the most. It tells a writer whether duplicates come from its own retries.
	// It is nil while the run waits, and after an abort.
	Announced *int64 `json:"announced,omitempty"`
	// Window is UpdateRun.Window, or else what the consumers' batches need, and at least RunWindow.
	// It may change with each answer.
	Window int `json:"window,omitempty"`
	// MaxBytes is the run's share of the memory, or 0 for no limit. It changes as other runs come and
	// go. A writer that is not ahead of Done may always write a frame.
	MaxBytes int64 `json:"max_bytes,omitempty"`
	// Error is empty if the run has ended and the awaited groups have acknowledged every frame.
	Error string `json:"error,omitempty"`
	// Progress is set while the run is running, if the update has asked for it. With
	// UpdateRun.NameFailures it is set at the end too, except after an abort.
	Progress *RunProgress `json:"progress,omitempty"`
}

// RunProgress says which frames of a run the awaited groups have finished.
type RunProgress struct {
	// Unfinished names the frames that an awaited group has not acknowledged, behind stages too, as
	// they were named when they were stored. It may include frames from before the run.
	Unfinished []string `json:"unfinished,omitempty"`
	// Failed lists the frames that an awaited group has given up, until UpdateRun.Noted names them.
	// It may include frames from before the run, and frames that another group has not finished.
	Failed []FailedFrame `json:"failed,omitempty"`
	// Missed means that a frame has failed or was lost, so that others may be unfinished too. With
	// UpdateRun.NameFailures, it is set only for frames that Failed cannot name.
	Missed bool `json:"missed,omitempty"`
}

// FailedFrame is a frame of a run that an awaited group has given up.
type FailedFrame struct {
	Frame string    `json:"frame"` // as in RunProgress.Unfinished
	Group GroupName `json:"group"`
	// Reason names the group's counter: "failed", "lost" or "without_size".
	Reason string `json:"reason"`
	// Message is the last ConsumeRequest.Reason with which the frame was returned.
	Message string `json:"message,omitempty"`
}

// RunEnd tells a consumer that its group has finished the frames of a run. It is repeated
// after a reconnect.
type RunEnd struct {
	Source SourceID `json:"source"`
	Run    string   `json:"run"`
	// Error says why the group did not get or acknowledge all frames.
	Error string `json:"error,omitempty"`
}
