package objects

// WatchEntry is an object that a watch of a folder reports.
type WatchEntry struct {
	Info
	// Cursor resumes the watch after this entry.
	Cursor string `json:"cursor"`
	// Restarted is true if the watch begins again with the existing objects, and this is the first of them.
	// The bucket's database has then lost the state that the cursor names, as after a restore.
	Restarted bool `json:"restarted,omitempty"`
}

// WatchPage is one answer to a watch.
type WatchPage struct {
	Entries []WatchEntry `json:"entries"`
	// Cursor resumes the watch after all entries.
	Cursor string `json:"cursor"`
}
