package jobs_test

import (
	"testing"

	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

const failedLine, answeredLine = `{"hash":"1","failed":true}` + "\n", `{"hash":"1","value":1}` + "\n"

func TestVersionOfAPersonalAgent(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"ReturnsAfterATypo":           testReturnAfterTypo,
		"StaysOnceItHasAnAnswer":      testNoReturnAfterAnswer,
		"StaysWhileItHasAWorker":      testNoReturnBesideWorker,
		"ReturnsOnlyWithItsOwnFrames": testNoReturnWithOtherFrames,
	}, func(cfg *httpapi.Config) { cfg.IsPersonal = true })
}

func TestVersionOfAServer(t *testing.T) {
	runCases(t, map[string]func(*fixture){"StaysAfterATypo": func(fx *fixture) {
		fx.putDocs("a")
		fx.answerRows("1", answeredLine)
		fx.failAfterSave(rowsOf("2"), failedLine)
		fx.connect("corpus/ask", rowsOf("1")).refused("version", "superseded")
	}})
}

func (fx *fixture) failAfterSave(hello jobwire.Hello, line string) {
	fx.t.Helper()
	w := fx.connect("corpus/ask", hello)
	id := w.take().ID

	w.save(id, line)
	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: id, Message: "NameError", Final: true})
	w.finish(0, 1)
	fx.awaitNoWorkers("corpus/ask")
}

func testReturnAfterTypo(fx *fixture) {
	fx.putDocs("a")
	fx.answerRows("1", answeredLine)
	fx.failAfterSave(rowsOf("2"), failedLine)
	fx.failAfterSave(rowsOf("3"), failedLine)

	fx.connect("corpus/ask", rowsOf("1")).finish(1, 0)
	fx.connect("corpus/ask", rowsOf("2")).finish(1, 0, "docs/a")
	fx.connect("corpus/ask", rowsOf("1")).refused("version", "superseded")
}

func testNoReturnAfterAnswer(fx *fixture) {
	fx.putDocs("a")
	fx.answerRows("1", answeredLine)
	fx.failAfterSave(rowsOf("2"), answeredLine)
	fx.failAfterSave(rowsOf("3"), failedLine)

	fx.connect("corpus/ask", rowsOf("1")).refused("version", "superseded")
}

func testNoReturnBesideWorker(fx *fixture) {
	fx.putDocs("a")
	fx.answerRows("1", answeredLine)
	fx.connect("corpus/ask", rowsOf("2")).take()

	fx.connect("corpus/ask", rowsOf("1")).refused("version", "superseded")
}

func testNoReturnWithOtherFrames(fx *fixture) {
	frames := func(version string, fps float64) jobwire.Hello {
		return jobwire.Hello{Folder: "docs/", Version: version, Frames: &jobwire.Frames{FPS: fps}, Parts: true}
	}
	fx.putDocs("a")
	fx.connect("corpus/ask", frames("1", 1)).finish(1, 0, "docs/a")
	fx.failAfterSave(frames("2", 2), failedLine)

	fx.connect("corpus/ask", frames("1", 2)).refused("version", "has fps=1")
	if got := fx.status("corpus/ask").Version; got != "2" {
		fx.t.Errorf("got the version %s after a refusal, want 2", got)
	}
	fx.connect("corpus/ask", frames("1", 1)).finish(1, 0)
}
