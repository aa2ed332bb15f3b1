package wire

// Directory is a directory that has a bucket of its own, for jobs that name it by its path.
type Directory struct {
	// Path is absolute, and has no symbolic links.
	Path   string    `json:"path"`
	Bucket FrameDBID `json:"bucket"`
	// Folder is the link that shows the directory's files. Their keys begin with it.
	Folder string `json:"folder"`
	// Files is that of the request. It limits a job to a file or a pattern; see [JobSelection].
	Files string `json:"files,omitempty"`
}

// LinkDirectory is the body of POST /v1/directories.
type LinkDirectory struct {
	// Path is absolute, and has no symbolic links.
	Path string `json:"path"`
	// FileID is "DEVICE:INODE", the two decimal numbers that stat gives the caller for Path. The agent
	// refuses the request if it sees another directory there.
	FileID string `json:"file_id"`
	// MovedFrom, if not empty, is the directory's former path. It keeps the bucket of that path.
	MovedFrom string `json:"moved_from,omitempty"`
	// Files, if not empty, says that the caller needs only these files. A new link then waits for a job to scan it.
	Files string `json:"files,omitempty"`
}
