package filerun

// Reporter receives what a person should know while frames are sent. Texts have no final newline.
type Reporter interface {
	// Note reports a step before the first frame, such as a file that is skipped. It is called in
	// the caller's goroutine.
	Note(text string)
	// Display is called at most once, when sending begins or a run starts to wait for its groups.
	// Any goroutine may call totals, but not from within [Display.Line].
	Display(totals func() Summary) Display
}

// Display follows frames that are being sent.
type Display interface {
	// Line reports an event, such as the first failure in a file. Several goroutines call it, one
	// at a time, and sending waits for it. After an interruption, a line may still follow Close.
	Line(text string)
	// Close is called once, when sending has ended.
	Close()
}

// Summary counts the results of frames. framedb ingest prints it when it finishes.
type Summary struct {
	Frames     int `json:"frames"` // acknowledged
	Duplicates int `json:"duplicates"`
	// Spooled counts frames that went to the agent's disk because their instance is down or
	// slow. Consumers see them later.
	Spooled int `json:"spooled"`
	Failed  int `json:"failed"`
	// Files is zero unless files make a run.
	Files FileCounts `json:"files,omitzero"`
}

// FileCounts counts the files of a run. Each is done, failed or left.
type FileCounts struct {
	Done   int `json:"done"` // acknowledged by all awaited groups
	Failed int `json:"failed"`
	Left   int `json:"left"`
	// Earlier is the part of Done that earlier calls have finished.
	Earlier int `json:"earlier"`
}

// Total returns the number of files.
func (c FileCounts) Total() int { return c.Done + c.Failed + c.Left }
