package links

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// sampledEntries is how many entries of a directory its Fingerprint has.
const sampledEntries = 16

// Fingerprint tells whether two nodes see the same directory. Taking it writes nothing there.
type Fingerprint struct {
	// Local identifies the directory on one running machine. It is empty if the machine is unknown.
	Local string `json:"local,omitempty"`
	// IsRemote is true on a network file system.
	IsRemote bool `json:"remote,omitempty"`
	// Samples has a hash of the name, size and times of the directory and of its first entries.
	Samples []string `json:"samples,omitempty"`
}

// Matches reports whether both fingerprints are of the same directory. One equal sample is enough, because
// files may change between the two, and a copy gets another ctime. Samples do not count between local
// disks, which may be clones of one image.
func (f Fingerprint) Matches(other Fingerprint) bool {
	if f.Local != "" && f.Local == other.Local {
		return true
	}

	isInOther := func(sample string) bool { return slices.Contains(other.Samples, sample) }
	return (f.IsRemote || other.IsRemote) && slices.ContainsFunc(f.Samples, isInOther)
}

// Fingerprint examines a directory that this agent may link. The arguments are those of Check.
//
// Errors: ErrUnavailable, ctx's.
func (s *Service) Fingerprint(ctx context.Context, spec wire.LinkSpec, isGranted bool) (Fingerprint, error) {
	l := &link{Link: wire.Link{LinkSpec: spec}, service: s}
	if isGranted {
		l.GrantedBy = s.cfg.Node
	}

	return enterUnchecked(ctx, l, func(_ context.Context, t tree, _ *hang.Watch) (Fingerprint, error) {
		d, isDirectory := t.(*directory)
		if !isDirectory {
			return Fingerprint{}, unavailable("%s is not a directory", spec.Origin)
		}

		f := Fingerprint{IsRemote: s.mounts.isRemote(d.real), Samples: []string{sampleOf(".", d.info)}}
		if boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
			f.Local = objects.SumOf(append(boot, d.identity()...)).String()
		}

		names, _ := d.top.Readdirnames(sampledEntries) // a scan reports what cannot be read
		for _, name := range names {
			if info, err := d.root.Lstat(name); err == nil {
				f.Samples = append(f.Samples, sampleOf(name, info))
			}
		}
		return f, nil
	})
}

// sampleOf leaves out the inode of a file with data, because FUSE mounts choose their own. Directories and
// empty files need it: one command may have made them for all nodes, within one tick of the clock.
func sampleOf(name string, info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	text := fmt.Appendf(nil, "%s/%d/%d/%d", name, info.Size(), info.ModTime().UnixNano(), ctimeOf(stat))
	if !info.Mode().IsRegular() || info.Size() == 0 {
		text = fmt.Appendf(text, "/%d", stat.Ino)
	}
	return objects.SumOf(text).String()
}
