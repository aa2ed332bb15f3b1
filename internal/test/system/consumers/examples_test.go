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

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// TestClientExamplesRun runs the Example functions of package client against an agent that is
// prepared as their file says.
func TestClientExamplesRun(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../../../client/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 250}, "")
	photos := linktest.NewOrigin(t)
	photos.WriteAll(map[string]string{"1.jpg": "picture", "2.tmp": "left out"})
	program, names := buildExamples(t, camera.URL(), photos.Path)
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

	const consume, results = "ExampleFrameDB_Consume", "ExampleRecording_Results"
	want := map[string]string{
		"Example":     "reports/daily.csv 19\ncamera,cars\ngate,7\n",
		"Example_zip": "the cat sleeps\n",

		"ExampleFrameDB_GetFramesFrom": "6\n", "ExampleFrameDB_PutFrame": "stored in cameras\n", "ExampleFrameDB_StoreOnce": "duplicate: false\nduplicate: true\n",
		"ExampleClient_Ingest": "camera-001.* durable\n", "ExampleClient_IngestStream": "",
		"ExampleFrameDB_ViewFrames": "(12 bytes|the frame was deleted, or never written)\n", "ExampleClient_Objects": "person\ncar\n",
		"ExampleClient_CreateBucket": "docs/cat.txt has 14 bytes\n",
		"ExampleClient_CreateLink":   "the link shows 1 files\n" + regexp.QuoteMeta(photos.Join("1.jpg")) + "\n",
		"ExampleClient_LocalObject":  "the cat sleeps\n",
		"ExampleClient_Job":          "docs/cat.txt has 3 words\n",
		"ExampleClient_AddCamera":    "gate is streaming\n",
		"ExampleFrame_ForwardData":   "segmenter.gate has a mask of 230400 bytes\n",
	}
	for _, name := range names {
		if name == consume || name == results {
			continue
		}
		if got := run(program, name); !regexp.MustCompile("^" + want[name] + "$").MatchString(got) {
			t.Errorf("%s prints %q, want %q", name, got, want[name])
		}
	}

	// The stage's result is stored some time after it was forwarded.
	testkit.Eventually(t, func() error {
		out, err := command(program, results).CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), "a person at gate at ") {
			return fmt.Errorf("%s: got %q, %v; want the forwarded result", results, out, err)
		}
		return nil
	})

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

// buildExamples turns the client's examples into a program that runs the one that its argument names.
// The camera of the examples becomes the one at cameraURL, and their linked directory that at photos.
func buildExamples(t *testing.T, cameraURL, photos string) (program string, names []string) {
	t.Helper()
	paths, err := filepath.Glob("../../../../client/*example_test.go")
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	program = filepath.Join(dir, "examples")
	build := exec.Command("go", "build", "-o", program)
	add := func(name, source string) {
		file := filepath.Join(dir, name+".go")
		if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		build.Args = append(build.Args, file)
	}

	cases := ""
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		source := strings.Replace(string(text), "package client_test", "package main", 1)
		source = regexp.MustCompile(`rtsp://[^"]+`).ReplaceAllLiteralString(source, cameraURL)
		source = strings.ReplaceAll(source, "/mnt/photos", photos)
		add(strings.TrimSuffix(filepath.Base(path), "_test.go"), source)

		for _, found := range regexp.MustCompile(`(?m)^func (Example\w*)`).FindAllStringSubmatch(source, -1) {
			names = append(names, found[1])
			cases += fmt.Sprintf("case %q: %[1]s()\n", found[1])
		}
	}
	add("main", "package main\nimport \"os\"\nfunc main() {\nswitch os.Args[1] {\n"+cases+"}}\n")

	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program, names
}
