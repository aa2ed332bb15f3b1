package s3

import (
	"encoding/xml"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/objects"
)

// anyKey draws valid keys with the characters that mean something in XML and URLs.
var anyKey = rapid.StringMatching(`[a-z <>&"'%+?=/é\]]{0,20}[a-z]`)

func TestDocumentKeepsKeysAsText(t *testing.T) {
	type object struct{ Key string }
	rapid.Check(t, func(t *rapid.T) {
		sent := struct {
			XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Delete"`
			Object  []object
			Quiet   bool
		}{Quiet: true}
		for _, key := range rapid.SliceOfN(anyKey, 1, 5).Draw(t, "keys") {
			sent.Object = append(sent.Object, object{key})
		}
		data, _ := xml.MarshalIndent(sent, "", rapid.SampledFrom([]string{"", "  "}).Draw(t, "indent"))
		doc, err := parseDocument(append([]byte(xml.Header), data...), "Delete", "Object", 5)
		if err != nil || len(doc.items) != len(sent.Object) || doc.fields["Quiet"] != "true" {
			t.Fatalf("%s: %+v, %v", data, doc, err)
		}
		for i, o := range sent.Object {
			if doc.items[i]["Key"] != o.Key {
				t.Fatalf("got %q, want %q", doc.items[i]["Key"], o.Key)
			}
		}
	})
}

const someObject = "<Object><Key>a</Key></Object>"

var malformedDocuments = []string{
	"", "text", "<Delete/>", "<Other>" + someObject + "</Other>", "<Delete>" + someObject,
	"<Delete>" + strings.Repeat(someObject, 3) + "</Delete>",
	"<Delete>" + someObject + "</Delete><Delete/>",
	"<Delete><Object><Key>a</Key><Key>b</Key></Object></Delete>",
	"<Delete><Object><Key><a>b</a></Key></Object></Delete>",
	`<!DOCTYPE Delete [<!ENTITY e "x">]><Delete><Object><Key>&e;</Key></Object></Delete>`,
}

func TestDocumentRejectsMalformedXML(t *testing.T) {
	for _, text := range malformedDocuments {
		if _, err := parseDocument([]byte(text), "Delete", "Object", 2); codeName(err) != "MalformedXML" {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzDocument(f *testing.F) {
	f.Add("<Delete>" + someObject + "<Object><PartNumber>1</PartNumber></Object></Delete>")
	for _, text := range malformedDocuments {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		doc, err := parseDocument([]byte(text), "Delete", "Object", 2)
		if err == nil {
			if n := len(doc.items); n < 1 || n > 2 {
				t.Fatalf("%d items", n)
			}
			_, _, err = parseParts(doc.items)
		}
		if err != nil && toAPIError(err) == nil {
			t.Fatal(err)
		}
	})
}

func TestCopyHeadersRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := anyKey.Draw(t, "key")
		encode := rapid.SampledFrom([]func(string) string{escapePath, url.QueryEscape}).Draw(t, "encoding")
		header := rapid.SampledFrom([]string{"", "/"}).Draw(t, "start") + "hot/" + encode(key) + rapid.SampledFrom([]string{"", "?versionId=null"}).Draw(t, "end")
		if bucket, got, err := parseCopySource(header); bucket != "hot" || string(got) != key || err != nil {
			t.Fatalf("%s: %q, %q, %v", header, bucket, got, err)
		}
		want := objects.Range{Offset: rapid.Int64Range(0, 1<<60).Draw(t, "offset"), Length: rapid.Int64Range(1, 1<<60).Draw(t, "length")}
		if got, err := parseCopyRange(fmt.Sprintf("bytes=%d-%d", want.Offset, want.Offset+want.Length-1)); err != nil || *got != want {
			t.Fatalf("%v, %v", got, err)
		}
	})
}

func FuzzCopyHeaders(f *testing.F) {
	for _, seed := range []string{"hot/a%20b?versionId=null", "/hot/../x", "hot/%", "bytes=0-9", "bytes=9-0", "bytes=0-9223372036854775807"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if bucket, key, err := parseCopySource(header); err == nil && (bucket == "" || key.Validate() != nil) {
			t.Fatalf("accepted %q, %q", bucket, key)
		}
		if r, _ := parseCopyRange(header); r != nil && (r.Offset < 0 || r.Length < 1 || r.Offset+r.Length < 0) {
			t.Fatalf("accepted %+v", r)
		}
	})
}
