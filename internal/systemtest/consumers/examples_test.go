package consumers

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

// TestClientExamplesRun runs the Example functions of package client against an agent that is
// prepared as their file says.
func TestClientExamplesRun(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../../client/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	program, names := buildExamples(t, string(source))
	agent := agenttest.Start(t)
	command := func(name string, args ...string) *exec.Cmd { return agent.Command(t.Context(), name, args...) }
	run := func(name string, args ...string) string {
		out, err := command(name, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	for _, line := range regexp.MustCompile(`(?m)^//\tframedb (.*)$`).FindAllStringSubmatch(string(source), -1) {
		run(agenttest.Binary(), strings.Fields(line[1])...)
	}

	const consume = "ExampleFrameDB_Consume"
	want := map[string]string{
		"Example": "6\n", "ExampleFrameDB_PutFrame": "stored in cameras\n", "ExampleFrameDB_StoreOnce": "duplicate: false\nduplicate: true\n",
		"ExampleClient_Ingest": "camera-001.* durable\n", "ExampleClient_IngestStream": "",
		"ExampleFrameDB_ViewFrames": "(12 bytes|the frame was deleted, or never written)\n", "ExampleClient_Objects": "person\ncar\n",
	}
	for _, name := range names {
		if name == consume {
			continue
		}
		if got := run(program, name); !regexp.MustCompile("^" + want[name] + "$").MatchString(got) {
			t.Errorf("%s prints %q, want %q", name, got, want[name])
		}
	}

	run(agenttest.Binary(), "group", "create", "detector", "camera-*")
	run(program, "ExampleClient_Ingest")
	consumer := command(program, consume)
	out, err := consumer.StdoutPipe()
	if err == nil {
		err = consumer.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); !strings.HasPrefix(line, "camera-001 ") {
		t.Errorf("%s prints %q: %v", consume, line, err)
	}
	consumer.Process.Signal(syscall.SIGTERM)
	if err := consumer.Wait(); err != nil {
		t.Errorf("%s after SIGTERM: %v", consume, err)
	}
}

// buildExamples turns a file of examples into a program that runs the one that its argument names.
func buildExamples(t *testing.T, source string) (program string, names []string) {
	t.Helper()
	main := "\nfunc main() {\nswitch os.Args[1] {\n"
	for _, found := range regexp.MustCompile(`(?m)^func (Example\w*)`).FindAllStringSubmatch(source, -1) {
		names = append(names, found[1])
		main += fmt.Sprintf("case %q: %[1]s()\n", found[1])
	}
	program = filepath.Join(t.TempDir(), "examples")
	if err := os.WriteFile(program+".go", []byte(strings.Replace(source, "package client_test", "package main", 1)+main+"}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-o", program, program+".go")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program, names
}
