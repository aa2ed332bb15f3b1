package forms

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// npzIndex is the entry of an .npz in which Python's client stores all but the arrays and bytes.
const npzIndex = "framedb.json"

// maxDepth is the length of the longest place that Python's client writes.
const maxDepth = 101

// part is an entry of an .npz, and where it belongs in the value.
type part struct {
	place []string // names of fields, and indexes of lists
	value json.RawMessage
}

// archive reads entries until they have as many bytes as the whole file. Python's client does not compress, and a
// few compressed bytes can unpack to very many.
type archive struct {
	*zip.Reader
	left int64
}

// FromNPZ returns the value of an .npz, with its arrays as FromNPY gives them and its bytes as FromBytes does.
// If wanted is not nil, only those below a field that it accepts are read, as far as they can be. The others are null.
func FromNPZ(file []byte, wanted func(field string) bool) (json.RawMessage, error) {
	reader, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}

	a := &archive{Reader: reader, left: int64(len(file))}
	index, err := a.index()
	if err != nil {
		return nil, err
	}

	var parts []part
	for _, entry := range a.File {
		place, found := index.places[entry.Name]
		if !found || (wanted != nil && !slices.ContainsFunc(place, wanted)) {
			continue
		}

		value, err := a.valueOf(entry)
		if err != nil && wanted == nil {
			return nil, fmt.Errorf("its entry %.100q: %w", entry.Name, err)
		}
		if err == nil {
			parts = append(parts, part{place, value})
		}
	}
	return insert(index.value, parts)
}

type index struct {
	value  json.RawMessage
	places map[string][]string // by the name of an entry
}

func (a *archive) index() (index, error) {
	at := slices.IndexFunc(a.File, func(entry *zip.File) bool { return entry.Name == npzIndex })
	if at < 0 {
		return a.indexOfNames(), nil
	}

	text, err := a.read(a.File[at])
	if err != nil {
		return index{}, err
	}

	var stored struct {
		Value         json.RawMessage
		Arrays, Bytes map[string][]any
	}
	decoder := json.NewDecoder(bytes.NewReader(WithoutNaN(text)))
	decoder.UseNumber()
	if err := decoder.Decode(&stored); err != nil || stored.Value == nil {
		return index{}, fmt.Errorf("its entry %s is not an index", npzIndex)
	}

	found := index{value: stored.Value, places: map[string][]string{}}
	for _, places := range []map[string][]any{stored.Arrays, stored.Bytes} {
		for name, steps := range places {
			for _, step := range steps[:min(len(steps), maxDepth)] {
				found.places[name] = append(found.places[name], fmt.Sprint(step))
			}
		}
	}
	return found, nil
}

// indexOfNames describes an archive of numpy.savez, which is a dict of arrays.
func (a *archive) indexOfNames() index {
	var fields []Field
	places := map[string][]string{}
	for _, entry := range a.File {
		name := strings.TrimSuffix(entry.Name, ".npy")
		fields = append(fields, Field{name, json.RawMessage("null")})
		places[entry.Name] = []string{name}
	}
	return index{value: Object(fields), places: places}
}

func (a *archive) valueOf(entry *zip.File) (json.RawMessage, error) {
	data, err := a.read(entry)
	if err != nil {
		return nil, err
	}

	if strings.HasSuffix(entry.Name, ".npy") {
		return FromNPY(data)
	}
	return FromBytes(data), nil
}

func (a *archive) read(entry *zip.File) ([]byte, error) {
	file, err := entry.Open()
	if err != nil {
		return nil, err
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, a.left+1))
	a.left -= int64(len(data))
	if a.left < 0 {
		return nil, errors.New("it is compressed")
	}
	return data, err
}

// insert returns a value with the parts in their places.
func insert(value json.RawMessage, parts []part) (json.RawMessage, error) {
	if len(parts) == 0 {
		return value, nil
	}

	below := map[string][]part{}
	for _, p := range parts {
		if len(p.place) == 0 {
			return p.value, nil
		}
		below[p.place[0]] = append(below[p.place[0]], part{p.place[1:], p.value})
	}

	if bytes.HasPrefix(value, []byte("[")) {
		return insertInList(value, below)
	}

	fields, err := Fields(value)
	for i := 0; i < len(fields) && err == nil; i++ {
		fields[i].Value, err = insert(fields[i].Value, below[fields[i].Name])
		delete(below, fields[i].Name) // a name that comes again gets no second copy
	}
	return Object(fields), err
}

func insertInList(list json.RawMessage, below map[string][]part) (json.RawMessage, error) {
	var elements []json.RawMessage
	err := json.Unmarshal(list, &elements)
	for i := 0; i < len(elements) && err == nil; i++ {
		elements[i], err = insert(elements[i], below[strconv.Itoa(i)])
	}
	return List(elements), err
}
