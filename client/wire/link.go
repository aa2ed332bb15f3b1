package wire

import (
	"path"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Limits of links.
const (
	// MaxLinks bounds the links of one bucket.
	MaxLinks = 100
	// MaxLinkFolder bounds the folder of a link, in bytes. Its files' names share a key with it.
	MaxLinkFolder = 200
	// MaxOrigin bounds the origin of a link, in bytes.
	MaxOrigin = 1024
	// MaxExcludes bounds the patterns of a link, and MaxExclude the bytes of each.
	MaxExcludes, MaxExclude = 100, 255
	// MaxFollowed bounds LinkSpec.FollowSymlinks.
	MaxFollowed = 8
)

// LinkSpec is the body of POST /v1/buckets/{name}/links. A link is a read-only folder of a bucket
// that shows existing files, without a copy.
type LinkSpec struct {
	// Folder is the prefix of the files' keys, such as "photos/".
	Folder string `json:"folder"`
	// Origin is the absolute path of a directory, or NAME:PREFIX for an S3 entry of the agents' setting origins.
	Origin string `json:"origin"`
	// Node has the directory, and scans it. The default is the node of the agent that is asked. It is
	// empty for S3.
	Node NodeName `json:"node,omitempty"`
	// Shared says that other nodes mount the directory at the same path, and so read it themselves.
	Shared bool `json:"shared,omitempty"`
	// Exclude leaves out the files and directories that match one of these shell patterns. A pattern
	// with a slash is compared with the path below the origin, and any other with each name in it.
	// In a request, nil keeps the patterns of the link that is replaced, and an empty list drops them.
	Exclude []string `json:"exclude,omitzero"`
	// NoDefaultExcludes also shows what a NAS, Windows and macOS put among the files, such as @eaDir and Thumbs.db.
	NoDefaultExcludes bool `json:"no_default_excludes,omitempty"`
	// FollowSymlinks has absolute paths of directories. The link follows the symbolic links that lead below one
	// of them. The agent must allow each, as it must allow Origin.
	FollowSymlinks []string `json:"follow_symlinks,omitempty"`
}

// Link is a link as the agents store it.
type Link struct {
	LinkSpec
	// OfSet is true if the link was made for the bucket's whole set, whose later members get it too.
	OfSet bool `json:"of_set,omitempty"`
	// HasDefaultExcludes is false with NoDefaultExcludes, and for a link that was made before data format 8.
	HasDefaultExcludes bool `json:"has_default_excludes,omitempty"`
	// GrantedBy names a development agent that has accepted the origin from its own user, without the
	// setting origins. That counts only on this agent.
	GrantedBy   NodeName `json:"granted_by,omitempty"`
	CreateIndex uint64   `json:"create_index"`
	ModifyIndex uint64   `json:"modify_index"`
}

// S3 splits an origin in S3. It returns false for a directory.
func (s *LinkSpec) S3() (name, prefix string, isS3 bool) {
	if strings.HasPrefix(s.Origin, "/") {
		return "", "", false
	}
	return strings.Cut(s.Origin, ":")
}

// ApplyDefaults gives the folder and a prefix in S3 their last slash, and cleans a path.
func (s *LinkSpec) ApplyDefaults() {
	if s.Folder != "" && !strings.HasSuffix(s.Folder, "/") {
		s.Folder += "/"
	}

	if strings.HasPrefix(s.Origin, "/") {
		s.Origin = path.Clean(s.Origin)
	} else if _, prefix, _ := s.S3(); prefix != "" && !strings.HasSuffix(prefix, "/") {
		s.Origin += "/"
	}

	s.FollowSymlinks = slices.Clone(s.FollowSymlinks) // the caller's spec may share it
	for i, dir := range s.FollowSymlinks {
		s.FollowSymlinks[i] = path.Clean(dir)
	}
}

// Validate checks a spec that has its defaults. It accepts an empty node.
//
// Errors: ErrInvalidArgument with the field.
func (s *LinkSpec) Validate() error {
	if err := checkLinkFolder(s.Folder); err != nil {
		return InField("folder", err)
	}
	if err := s.checkOrigin(); err != nil {
		return err
	}
	if s.Node != "" {
		if err := s.Node.Validate(); err != nil {
			return InField("node", err)
		}
	}
	if err := checkExcludes(s.Exclude); err != nil {
		return InField("exclude", err)
	}
	if err := s.checkFollowed(); err != nil {
		return InField("follow_symlinks", err)
	}
	return nil
}

func (s *LinkSpec) checkFollowed() error {
	if _, _, isS3 := s.S3(); isS3 && len(s.FollowSymlinks) > 0 {
		return Errorf(CodeInvalidArgument, "S3 has no symbolic links: leave it out")
	}
	if len(s.FollowSymlinks) > MaxFollowed {
		return Errorf(CodeInvalidArgument, "give at most %d directories", MaxFollowed)
	}

	for _, dir := range s.FollowSymlinks {
		if !path.IsAbs(dir) || len(dir) > MaxOrigin || !isPlainText(dir) {
			return Errorf(CodeInvalidArgument, "%.100q is not a directory: give an absolute path of at most %d bytes of printable UTF-8", dir, MaxOrigin)
		}
	}
	return nil
}

func checkLinkFolder(folder string) error {
	switch {
	case folder == "" || folder == "/":
		return Errorf(CodeInvalidArgument, "a link cannot take the whole bucket, which also keeps results: give a folder, such as photos/")
	case len(folder) > MaxLinkFolder || !isPlainText(folder):
		return Errorf(CodeInvalidArgument, "give at most %d bytes of printable UTF-8", MaxLinkFolder)
	}

	for part := range strings.SplitSeq(strings.TrimSuffix(folder, "/"), "/") {
		if part == "" || part == "." || part == ".." {
			return Errorf(CodeInvalidArgument, "%q has a part that is empty, '.' or '..': give a folder such as photos/", folder)
		}
	}
	return nil
}

func (s *LinkSpec) checkOrigin() error {
	name, _, isS3 := s.S3()

	switch {
	case len(s.Origin) > MaxOrigin || !isPlainText(s.Origin):
		return InField("origin", Errorf(CodeInvalidArgument, "give at most %d bytes of printable UTF-8", MaxOrigin))
	case strings.HasPrefix(s.Origin, "/"):
		return nil
	case strings.Contains(s.Origin, "://"):
		return InField("origin", Errorf(CodeInvalidArgument,
			"%q is a URL: add its server and bucket to the agents' setting origins, and give NAME:PREFIX", s.Origin))
	case !isS3 || name == "" || !isLabelValue(name):
		return InField("origin", Errorf(CodeInvalidArgument,
			"%q is not an origin: give an absolute path, or NAME:PREFIX for an S3 entry of the agents' setting origins", s.Origin))
	case s.Shared:
		return InField("shared", Errorf(CodeInvalidArgument, "each agent reads S3 itself: leave it out"))
	case s.Node != "":
		return InField("node", Errorf(CodeInvalidArgument, "each agent reads S3 itself: leave it out"))
	}
	return nil
}

func checkExcludes(patterns []string) error {
	if len(patterns) > MaxExcludes {
		return Errorf(CodeInvalidArgument, "give at most %d patterns", MaxExcludes)
	}

	for _, pattern := range patterns {
		_, err := path.Match(pattern, "")
		switch {
		case err != nil || strings.Trim(pattern, "/") == "" || len(pattern) > MaxExclude || !isPlainText(pattern):
			return Errorf(CodeInvalidArgument, "%.100q is not a pattern: give one such as '*.tmp' or 'old/2019'", pattern)
		case strings.Contains(pattern, "**"):
			return Errorf(CodeInvalidArgument, "%.100q has **, which is not supported: a pattern without a slash matches at any depth", pattern)
		}
	}
	return nil
}

func isPlainText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// LinkState says whether a link can be used.
type LinkState string

// The states of a link.
const (
	// LinkReady means that listings show the last scan.
	LinkReady LinkState = "ready"
	// LinkScanning means that a scan is running, or that the first one has not ended.
	LinkScanning LinkState = "scanning"
	// LinkUnavailable means that the origin cannot be seen. Listings and results stay as they were.
	LinkUnavailable LinkState = "unavailable"
)

// LinkStatus is a link with what is known of its origin.
type LinkStatus struct {
	Bucket FrameDBID `json:"bucket"`
	Link
	// State is empty if the bucket was not asked, as after a change.
	State LinkState `json:"state,omitempty"`
	// Reason says why the link is unavailable, and what to do.
	Reason string `json:"reason,omitempty"`
	// Scan is the last scan of the whole link, or in the answer to a scan that scan. It is nil if there is none.
	Scan *LinkScan `json:"scan,omitempty"`
}

// LinkScan is what a scan has found.
type LinkScan struct {
	Ended time.Time `json:"ended"`
	// Files and Bytes count what listings show.
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
	// Added, Changed and Gone count files, compared with the scan before.
	Added   int64 `json:"added"`
	Changed int64 `json:"changed"`
	Gone    int64 `json:"gone"`
	// LeftOut has one entry for each reason that has occurred.
	LeftOut []LeftOut `json:"left_out,omitempty"`
}

// LeftOut counts the names that a scan has left out for one reason. A directory counts once.
type LeftOut struct {
	Reason LeftOutReason `json:"reason"`
	Count  int64         `json:"count"`
	// Unselected counts those names of a fault that ScanLinks.Selection would not take anyway.
	Unselected int64 `json:"unselected,omitempty"`
	// Examples are the first paths below the origin, with escapes for what is not printable. None is unselected.
	Examples []string `json:"examples"`
}

// LeftOutReason says why a link does not show a name.
type LeftOutReason string

// The reasons to leave a name out.
const (
	LeftOutHidden       LeftOutReason = "hidden"        // it begins with a dot
	LeftOutExcluded     LeftOutReason = "excluded"      // it matches LinkSpec.Exclude
	LeftOutSystem       LeftOutReason = "system"        // see LinkSpec.NoDefaultExcludes
	LeftOutSpecial      LeftOutReason = "special"       // it is a pipe, a socket or a device
	LeftOutSymlink      LeftOutReason = "symlink"       // it is a symbolic link, but not to a file that the link shows
	LeftOutBeingWritten LeftOutReason = "being_written" // it has just changed, and has changed again
	LeftOutInvalidName  LeftOutReason = "invalid_name"  // it does not make a valid key
	LeftOutUnreadable   LeftOutReason = "unreadable"    // listings keep what earlier scans have found below it
)

// Describe returns the reason in plain words.
func (r LeftOutReason) Describe() string {
	switch r {
	case LeftOutSystem:
		return "made by a NAS, Windows or macOS"
	case LeftOutSpecial:
		return "pipe, socket or device"
	case LeftOutSymlink:
		return "symbolic link to no file of this link"
	case LeftOutBeingWritten:
		return "still being written"
	case LeftOutInvalidName:
		return "the key would be too long, not printable UTF-8, or end with a space"
	case LeftOutUnreadable:
		return "the agent cannot read it"
	}
	return string(r)
}

// IsFault reports whether the reason hides files that the user may expect. A job then fails.
func (r LeftOutReason) IsFault() bool { return r == LeftOutInvalidName || r == LeftOutUnreadable }

// CreatedLinks answers POST /v1/buckets/{name}/links.
type CreatedLinks struct {
	// Links has the link of the bucket, or that of each member of a set.
	Links []LinkStatus `json:"links"`
	// NewBucket is the bucket that the request has created, if any.
	NewBucket *Bucket `json:"new_bucket,omitempty"`
}

// ScanLinks is the body of POST /v1/buckets/{name}/scan.
type ScanLinks struct {
	// Folder selects the links that lie in it, or a part of the link in which it lies. Empty selects all.
	Folder string `json:"folder,omitempty"`
	// Force accepts an origin that looks like a missing mount, so that its files count as deleted.
	Force bool `json:"force,omitempty"`
	// IfNew answers with the last scan if the link has had one since it was made or changed.
	IfNew bool `json:"if_new,omitempty"`
	// Selection, if not nil, is that of a job on Folder. Its Files limit the scan. The rest changes only the
	// answer; see LeftOut.Unselected.
	Selection *JobSelection `json:"selection,omitempty"`
}
