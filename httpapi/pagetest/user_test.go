package pagetest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/test/testkit"
)

// finders locate controls as a user would: by their text or accessible name.
const finders = `
	const said = (x) => (x.getAttribute('aria-label') || x.textContent).trim();
	const seen = (x) => x.checkVisibility() && x.getBoundingClientRect().width > 0;
	const all = (text) => [...document.querySelectorAll('a, button, label, input, select')].filter((x) => seen(x) && said(x) === text);
	const front = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document;
	const find = (text) => all(text).find((x) => front.contains(x));
	const visible = (selector) => [...document.querySelectorAll(selector)].filter(seen);
	const pictures = (selector) => visible(selector + ' img').filter((x) => x.naturalWidth > 0).length;
	const click = (x) => {
		if (!x || x.disabled) return false;
		x.scrollIntoView({ block: 'center' });
		const r = x.getClientRects()[0];
		if (!x.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2))) return false;
		x.focus();
		x.click();
		return true;
	};
`

// eval runs an expression in the page and returns its value.
func (b *browser) eval(js string) any {
	b.t.Helper()
	v, err := b.tryEval(js)
	if err != nil {
		b.t.Fatalf("%s: %v", js, err)
	}
	return v
}

func (b *browser) tryEval(js string) (any, error) {
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails *struct{ Exception struct{ Description string } }
	}
	err := b.try("Runtime.evaluate", map[string]any{"expression": "(async () => {" + finders + "return (" + js + ")})()", "awaitPromise": true, "userGesture": true, "returnByValue": true}, &r)
	if err == nil && r.ExceptionDetails != nil {
		err = fmt.Errorf("%s", r.ExceptionDetails.Exception.Description)
	}
	return r.Result.Value, err
}

// eventually polls until done returns true, and reports whether that happened in time.
func eventually(done func() bool) bool {
	return testkit.Try(waitTimeout, testkit.Holds(done)) == nil
}

// waitUntil waits until an expression is true.
func (b *browser) waitUntil(desc, js string) {
	b.t.Helper()
	var v any
	var err error
	if !eventually(func() bool { v, err = b.tryEval("Boolean(" + js + ")"); return v == true }) {
		b.screenshot("failed")
		b.t.Fatalf("not within %v: %s (%v). The page reads:\n%v", waitTimeout, desc, err, b.eval("document.body.innerText"))
	}
}

// waitForText waits until a visible element that matches the selector has exactly this text.
// A search for part of a text would also match hints, dialogs and the previous view.
func (b *browser) waitForText(selector, text string) {
	b.t.Helper()
	b.waitUntil(selector+" reads "+text, "visible("+quoted(selector)+").some((x) => x.textContent.trim() === "+quoted(text)+")")
}

// waitForFact waits for a value of a list of facts that matches a pattern.
func (b *browser) waitForFact(pattern string) {
	b.t.Helper()
	b.waitUntil("a fact matches "+pattern, "visible('dd').some((fact) => RegExp("+quoted(pattern)+").test(fact.textContent))")
}

// visit loads the page. It loads it again if the scripts did not arrive: Chromium drops all
// requests when a network interface of the machine changes.
func (b *browser) visit(url string) {
	b.t.Helper()
	for range 5 {
		b.call("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.waitUntil("the previous page is gone", "location.href === 'about:blank'")
		b.call("Page.navigate", map[string]any{"url": url}, nil)
		b.waitUntil("the page is loaded", "location.href !== 'about:blank' && document.readyState === 'complete'")
		if b.eval("document.querySelector('#main > :not(noscript)') !== null") == true {
			return
		}
	}
	b.t.Fatalf("the scripts of %s do not start", url)
}

// click waits until the control with this name is enabled and not covered, and clicks it.
// Both happen in one task of the page, so that it cannot be redrawn in between.
func (b *browser) click(name string) {
	b.t.Helper()
	b.waitUntil("there is "+name+" to click", "click(find("+quoted(name)+"))")
}

// goTo follows a link and waits for the view with that heading.
func (b *browser) goTo(name string) {
	b.t.Helper()
	b.click(name)
	b.waitForText("h1", name)
}

// fill waits for the field with this name and replaces its text.
func (b *browser) fill(name, text string) {
	b.t.Helper()
	field := "front.querySelector(" + quoted("input[name="+name+"]") + ")"
	b.waitUntil("there is a field "+name, "click("+field+") && ("+field+".select(), true)")
	b.write(text)
}

// choose selects an option of the list with this name.
func (b *browser) choose(name, option string) {
	b.t.Helper()
	list := "front.querySelector(" + quoted("select[name="+name+"]") + ")"
	b.waitUntil("there is a list "+name, list)
	b.eval(list + ".value = " + quoted(option) + ", " + list + ".dispatchEvent(new Event('input', { bubbles: true }))")
}

// confirm checks the command that the dialog shows, clicks its button and waits until it closes.
func (b *browser) confirm(button, command string) {
	b.t.Helper()
	b.waitForText("dialog code", command)
	b.click(button)
	b.waitUntil("the dialog closes", "!document.querySelector('dialog')")
}

// write types a text where the focus is.
func (b *browser) write(text string) {
	b.t.Helper()
	b.call("Input.insertText", map[string]any{"text": text}, nil)
}

// press presses a key.
func (b *browser) press(key string) {
	b.t.Helper()
	for _, kind := range []string{"keyDown", "keyUp"} {
		event := map[string]any{"type": kind, "key": key, "code": key}

		// The browser itself acts only on a key that has its number.
		if number, found := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key]; found {
			event["windowsVirtualKeyCode"] = number
		}
		if key == "Enter" && kind == "keyDown" {
			event["text"] = "\r"
		}
		b.call("Input.dispatchKeyEvent", event, nil)
	}
}

// screenshot saves a screenshot in the directory FRAMEDB_TEST_SHOTS, if that is set.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	dir := os.Getenv("FRAMEDB_TEST_SHOTS")
	if dir == "" {
		return
	}
	var shot struct{ Data string }
	b.call("Page.captureScreenshot", nil, &shot)
	png, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644)
	}
	if err != nil {
		b.t.Error(err)
	}
}

func quoted(text string) string {
	b, err := json.Marshal(text)
	if err != nil {
		panic(err) // a string always marshals
	}
	return string(b)
}
