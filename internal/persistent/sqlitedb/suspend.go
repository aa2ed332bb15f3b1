package sqlitedb

import "time"

// UnchangedSince returns when a file was opened, or has last committed a write. It returns false if the file needs
// attention: it is closed, is damaged, or could not be resumed.
func (fs *Files) UnchangedSince(path string) (since time.Time, isSound bool) {
	f := fs.slotOf(path).open.Load()
	if f == nil {
		return time.Time{}, false
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changedAt, f.damage == nil && f.resumeErr == nil
}

// Suspend closes the connections of a file that nobody has used since the previous call, and reports whether it has.
// The file counts as open, and its next statement opens them again.
func (fs *Files) Suspend(path string) (bool, error) {
	f := fs.slotOf(path).open.Load()
	if f == nil {
		return false, nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if f.wasUsed || f.userCount > 0 || f.isClosed || f.isSuspended {
		f.wasUsed = false
		return false, nil
	}
	f.isSuspended = true
	return true, f.closeSessions()
}

// resumeLocked never opens another database that has taken the file's place.
func (f *file) resumeLocked() error {
	if !f.isInPlace() {
		return errGone
	}

	session, err := openSession(f.path, writerSettings)
	if err != nil {
		return err
	}

	f.space.reserveLog()
	f.space.allocated = 0 // the last checkpoint may have freed the blocks beyond the file's end
	f.writer.session, f.isSuspended = session, false
	return nil
}

func (f *file) noteChange() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changedAt = time.Now()
}
