package s3

import (
	"bytes"
	"encoding/xml"
	"io"
)

const (
	// maxDocument limits the XML body of a request, in bytes. A list of 10,000 parts with
	// their checksums fits.
	maxDocument = 4 << 20
	// maxFields limits the distinct elements of a document's root and of each item.
	maxFields = 16
)

// document is the XML body of a request. Both kinds have the same form:
//
//	<Delete> <Quiet>true</Quiet> <Object><Key>a</Key></Object> … </Delete>
//
// xml.Unmarshal would build all items before their number could be checked.
type document struct {
	fields map[string]string // the root's children other than items
	items  []map[string]string
}

// parseDocument parses a document with 1 to maxItems items.
func parseDocument(data []byte, root, item string, maxItems int) (*document, error) {
	d := xml.NewDecoder(bytes.NewReader(data))
	start, _, err := nextElement(d)
	if err != nil || start != root {
		return nil, malformedXML.errorf("the body is not an XML document with the root <%s>", root)
	}
	doc := &document{}
	doc.fields, err = parseFields(d, item, func() error {
		if len(doc.items) == maxItems {
			return malformedXML.errorf("the request has more than %d <%s> elements", maxItems, item)
		}
		fields, err := parseFields(d, "", nil)
		doc.items = append(doc.items, fields)
		return err
	})
	if err != nil {
		return nil, err
	}
	if _, _, err := nextElement(d); err != io.EOF {
		return nil, malformedXML.errorf("the body continues after </%s>", root)
	}
	if len(doc.items) == 0 {
		return nil, malformedXML.errorf("give at least one <%s>", item)
	}
	return doc, nil
}

// parseFields reads the children of the current element. It calls parseItem for those
// named item; all others may contain only text.
func parseFields(d *xml.Decoder, item string, parseItem func() error) (map[string]string, error) {
	fields := map[string]string{}
	for {
		name, _, err := nextElement(d)
		switch _, repeated := fields[name]; {
		case err != nil:
			return nil, malformedXML.errorf("the body is not valid XML: %.200s", err)
		case name == "":
			return fields, nil
		case name == item:
			if err := parseItem(); err != nil {
				return nil, err
			}
			continue
		case repeated || len(fields) == maxFields:
			return nil, malformedXML.errorf("the element %.40q is repeated or unexpected", name)
		}
		child, text, err := nextElement(d)
		if err != nil || child != "" {
			return nil, malformedXML.errorf("the element %.40q must contain only valid text", name)
		}
		fields[name] = text
	}
}

// nextElement reads up to the next tag. It returns the name of a start tag, or "" for an
// end tag, and the text before the tag.
func nextElement(d *xml.Decoder) (name, text string, err error) {
	var chars []byte
	for {
		token, err := d.Token()
		switch t := token.(type) {
		case nil:
			return "", "", err
		case xml.CharData:
			chars = append(chars, t...)
		case xml.StartElement:
			return t.Name.Local, string(chars), nil
		case xml.EndElement:
			return "", string(chars), nil
		}
	}
}
