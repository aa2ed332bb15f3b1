package recorder

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// folder is a directory with the segments of one connection to a camera, or of one consumer:
//
//	about.json        the source, and its settings when the folder was made
//	zero@T            the latest time of PTS 0, in Unix nanoseconds; empty
//	000007.ts         the segment that is being written; or 000007.frames, or .jsonl
//	000006.ts@T       a closed segment, with its own time of PTS 0; or 000006.frames@0
//	000008-gap.frames frames are missing before this segment
//
// All changes after the first are renames, which neither block nor need free space.
type folder struct {
	path string
	folderInfo
	// clock is the latest reading, or nil. Only a camera sets it.
	clock atomic.Pointer[clockReading]
	// began is the reading that held when the open segment began, or the first one, or nil.
	began atomic.Pointer[clockReading]
	// held keeps finished segments open; see video.SharedRecording.
	held atomic.Bool
	// discarded is the recording whose segments the user has given up, if any. Recorder.mu guards it.
	discarded wire.RecordingOf

	mu    sync.Mutex    // serializes the closing of a camera's files; taken before Recorder.mu
	zero  time.Time     // guarded by mu; as on disk, and zero if unknown
	noted *clockReading // guarded by mu; the reading that zero is from, or nil
}

// clockReading relates a camera's PTS to the node's clock.
type clockReading struct {
	zero  time.Time // the time of PTS 0
	wall  time.Time // what the node's clock showed at the reading
	taken time.Time // the same instant, for the monotonic clock
}

// now returns what the node's clock would show if nobody had set it since the reading.
func (c *clockReading) now() time.Time { return c.wall.Add(time.Since(c.taken)) }

type folderInfo struct {
	Source wire.SourceID     `json:"source_id"`
	Record wire.IngestRecord `json:"record"`
	// Rotate is the camera's setting. It is nil for frames and results, and in a folder of data format 6.
	Rotate *int `json:"rotate,omitempty"`
}

const (
	infoFile = "about.json"
	zeroFile = "zero"
	gapMark  = "-gap"
)

// segment is a closed file that waits for its upload.
type segment struct {
	folder    *folder
	path      string
	kind      wire.RecordingKind
	bytes     int64
	zero      time.Time
	written   time.Time
	ended     time.Time // like written, but by the clock that zero was taken from
	taken     bool      // by an uploader; guarded by Recorder.mu
	afterLoss bool      // guarded by Recorder.mu, and constant while it is taken
	refusals  int       // failures that concern only this segment; guarded by Recorder.mu
	sequence  int
}

func stamped(path string, t time.Time) string {
	if t.IsZero() {
		return path + "@0"
	}
	return path + "@" + strconv.FormatInt(t.UnixNano(), 10)
}

// cutStamp undoes stamped.
func cutStamp(name string) (plain string, t time.Time, found bool) {
	plain, stamp, found := strings.Cut(name, "@")
	if n, _ := strconv.ParseInt(stamp, 10, 64); n != 0 {
		t = time.Unix(0, n)
	}
	return plain, t, found
}

// begin makes a folder. The caller must end it.
func (r *Recorder) begin(a folderInfo) (*folder, error) {
	f := &folder{path: filepath.Join(r.cfg.Dir, rand.Text()), folderInfo: a}
	text, err := json.Marshal(a)
	if err == nil {
		err = os.MkdirAll(f.path, 0o750)
	}
	if err == nil {
		err = atomicfile.Write(filepath.Join(f.path, infoFile), text, 0o600)
	}
	if err != nil {
		os.RemoveAll(f.path)
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open[f] = true
	return f, nil
}

// noteClockLocked keeps the clock for the segment that is open when the agent is killed.
func (f *folder) noteClockLocked() {
	// A folder of frames or results has no reading. It must stay unchanged, because its writer takes no lock.
	reading := f.clock.Load()
	if reading == nil {
		return
	}

	f.noted = reading
	path, former := filepath.Join(f.path, zeroFile), f.zero
	if f.noted.zero.Equal(former) {
		return
	}

	f.zero = f.noted.zero
	if os.Rename(stamped(path, former), stamped(path, f.zero)) != nil {
		os.WriteFile(stamped(path, f.zero), nil, 0o600) // on a full disk, the segment is lost anyway
	}
}

// collect closes the files that ffmpeg has finished, which are all but the newest. It returns
// the bytes of the files that were open.
func (r *Recorder) collect(f *folder) (bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteClockLocked()
	files := f.unclosed()
	for i, file := range files {
		if info, err := file.Info(); err == nil {
			bytes += info.Size()
		}
		if i < len(files)-1 && !f.zero.IsZero() && !f.held.Load() {
			r.close(f, file.Name())
			f.began.Store(f.noted)
		}
	}
	return bytes
}

// close makes a file of the folder wait for its upload. For a camera, f.mu must be held.
func (r *Recorder) close(f *folder, name string) {
	plain, zero, closed := cutStamp(name)
	s := &segment{folder: f, path: filepath.Join(f.path, name), kind: wire.RecordedFrames, zero: zero}
	if !closed {
		if s.zero = f.zero; os.Rename(s.path, stamped(s.path, s.zero)) == nil {
			s.path = stamped(s.path, s.zero)
		}
	}
	if number, isVideo := strings.CutSuffix(plain, recorded.Extension(wire.RecordedVideo)); isVideo {
		s.kind = wire.RecordedVideo
		s.sequence, _ = strconv.Atoi(number)
	}
	if strings.HasSuffix(plain, recorded.Extension(wire.RecordedResults)) {
		s.kind = wire.RecordedResults
	}
	info, err := os.Stat(s.path)
	if s.written = time.Now(); err != nil {
		r.recordLoss(s, lostUnreadable, err.Error())
		return
	}

	// The node's clock may have been set since the last write, or since a running camera's last frame.
	s.bytes = info.Size()
	if f.noted == nil {
		s.written, s.ended = info.ModTime(), info.ModTime()
	} else {
		s.ended = f.noted.now()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	s.afterLoss = r.losses[f.Source] || strings.Contains(plain, gapMark)
	delete(r.losses, f.Source)
	r.waiting = append(r.waiting, s)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// end closes the files that are still open, once nothing writes to the folder.
func (r *Recorder) end(f *folder) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteClockLocked()
	for _, file := range f.unclosed() {
		r.close(f, file.Name())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, f)
	r.tidyLocked(f)
}

// tidyLocked removes a folder that is no longer needed. If end could not list the folder, it still has
// segments that were never closed. They stay for the next agent.
func (r *Recorder) tidyLocked(f *folder) {
	if !r.open[f] && !slices.ContainsFunc(r.waiting, func(s *segment) bool { return s.folder == f }) && len(f.unclosed()) == 0 {
		os.RemoveAll(f.path)
	}
}

// unclosed returns the segments that have no stamp yet, oldest first.
func (f *folder) unclosed() []fs.DirEntry {
	files, _ := os.ReadDir(f.path) // without the directory, nothing is left to close
	// The numbers may outgrow their six digits.
	slices.SortStableFunc(files, func(a, b fs.DirEntry) int { return len(a.Name()) - len(b.Name()) })
	return slices.DeleteFunc(files, func(file fs.DirEntry) bool { return file.Name() == infoFile || strings.Contains(file.Name(), "@") })
}

// adopt takes over the folders of an earlier agent. It leaves alone what it does not understand.
func (r *Recorder) adopt() {
	entries, err := os.ReadDir(r.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, entry := range entries {
		err = errors.Join(err, r.adoptFolder(&folder{path: filepath.Join(r.cfg.Dir, entry.Name())}))
	}
	slices.SortStableFunc(r.waiting, func(a, b *segment) int { return a.written.Compare(b.written) })
	if err != nil {
		r.report(findingKey{"leftovers", ""}, 0, wire.Finding{Grade: wire.GradeWarning, Notice: true,
			What:   fmt.Sprintf("node %s cannot read all recordings that wait on its disk: %v", r.cfg.Node, err),
			Remedy: "Move the files that are named out of the data directory, and restart the agent."})
	}
}

func (r *Recorder) adoptFolder(f *folder) error {
	files, err := os.ReadDir(f.path)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(files, func(file fs.DirEntry) bool { return !strings.HasPrefix(file.Name(), infoFile) }) {
		return os.RemoveAll(f.path) // it has no segment
	}
	text, err := os.ReadFile(filepath.Join(f.path, infoFile))
	if err == nil {
		err = errors.Join(json.Unmarshal(text, &f.folderInfo), f.Source.Validate())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	for _, file := range files {
		if plain, t, found := cutStamp(file.Name()); plain == zeroFile {
			f.zero = t
		} else if found {
			r.close(f, file.Name())
		}
	}
	r.end(f)
	return nil
}
