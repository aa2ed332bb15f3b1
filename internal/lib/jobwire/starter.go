package jobwire

// EnvStarter tells a program that `framedb job workers` has started it. Its value is "DESCRIPTOR:INODE" of
// a pipe. The inode lets a grandchild notice that it has inherited the variable, but not the pipe.
const EnvStarter = "FRAMEDB_JOB_STARTER"

// Report is a byte that a worker writes to that pipe.
type Report byte

const (
	// ReportProgress says that the worker has returned a result.
	ReportProgress Report = 'p'
	// ReportBroken says that the worker has stopped as broken, so that a new process may do better.
	ReportBroken Report = 'b'
)
