//go:build deploy

package deploytest

import (
	"net"
	"syscall"
)

// startCamera plays a video at an address of this machine until the test ends, and returns its URL.
func (s *shell) startCamera(host string) string {
	s.t.Helper()
	video, address := s.t.TempDir()+"/street.mp4", net.JoinHostPort(host, "8090")
	s.run("ffmpeg -v error -f lavfi -i testsrc2=s=640x360:r=5 -t 2 -c:v libx264 -preset ultrafast -g 5 -pix_fmt yuv420p " + video)

	camera := s.command("exec " + *files + "/python/bin/python3 " + *files + "/checkout/client/python/examples/fake_camera.py " + video + " " + address)
	camera.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := camera.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		syscall.Kill(-camera.Process.Pid, syscall.SIGKILL)
		camera.Wait()
	})

	s.await(": </dev/tcp/" + host + "/8090")
	return "http://" + address + "/live"
}

// deployment is the FrameDB that a test has installed.
type deployment struct {
	*shell
	// framedb is the command by which its administrator reaches it.
	framedb string
}

// largeObject prints an object that a bucket keeps as a file.
const largeObject = "seq 300000"

func (d deployment) storeObject() {
	d.t.Helper()
	d.run(largeObject + " | " + d.framedb + " object put archive/inbox/large -")
}

// fillFolder writes the files of the folder that the manual links. An agent passes the large one as a descriptor.
func (d deployment) fillFolder(dir string) {
	d.t.Helper()
	d.run("mkdir -p " + dir + " && echo two words >" + dir + "/small && " + largeObject + " >" + dir + "/large")
}

// wantLinked waits until the files of fillFolder can be read, and have the results of the manual's job.
func (d deployment) wantLinked() {
	d.t.Helper()
	d.await(d.framedb + " object get corpus/docs/large - | cmp - <(" + largeObject + ")")
	d.await(d.framedb+" job results corpus words", `{"key":"docs/large","value":300000}`, `{"key":"docs/small","value":2}`)
}

// wantWorking waits until the stored object is there, and the camera "gate" delivers and has a recording.
func (d deployment) wantWorking() {
	d.t.Helper()
	d.await(d.framedb + " object get archive/inbox/large - | cmp - <(" + largeObject + ")")
	d.await("timeout 60 " + d.framedb + " consume gate --count 1 >/dev/null")
	d.await(d.framedb+" object list archive", "recordings/gate/")
}

// runProgram runs testdata/program.py, for which it gets a command that starts Python.
func (d deployment) runProgram(python, name string) {
	d.t.Helper()
	d.run(python + " - " + name + " <" + *files + "/checkout/internal/test/system/deploytest/testdata/program.py")
}
