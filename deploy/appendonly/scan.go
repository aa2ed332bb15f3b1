package appendonly

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// maxCode bounds the strings that a scan keeps, in bytes. It skips longer ones.
const maxCode = 1024

// errFormat is returned for bytes that Redis would not have written.
var errFormat = errors.New("not an append-only file")

// Content is what Redis would load from its files.
type Content struct {
	// HasKeys says that the files write a key, although they may also delete it.
	HasKeys bool
	// Code is the last version of the function library that was asked for, or empty.
	Code string
}

// Scan reads the files in the directory of a stopped Redis: the head of the snapshot, and the
// logs of commands. Like Redis, it stops at a command that is cut short. It also stops at damage,
// and then assumes keys. A file that is missing, or an empty snapshot, is an error. The library must be smaller than 1 KiB.
func Scan(dir, library string) (Content, error) {
	s := scanner{heading: "#!lua name=" + library + "\n"}

	paths, _, err := readManifest(dir)
	if errors.Is(err, fs.ErrNotExist) {
		// Redis also loads a single file, such as one that an operator has restored.
		if err = s.scanFile(filepath.Join(dir, "appendonly.aof")); errors.Is(err, fs.ErrNotExist) {
			return Content{}, nil
		}
	}
	for i := 0; i < len(paths) && err == nil; i++ {
		err = s.scanFile(paths[i])
	}

	if errors.Is(err, errFormat) {
		s.HasKeys, err = true, nil
	}
	return s.Content, err
}

// scanner collects the Content of files.
type scanner struct {
	Content
	heading string // the first line of the library

	file io.ReadSeeker
	in   *bufio.Reader
}

func (s *scanner) scanFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	// Redis takes an empty snapshot for an empty log, and starts without its keys.
	if info, err := f.Stat(); err == nil && info.Size() == 0 && filepath.Ext(path) == ".rdb" {
		return fmt.Errorf("the snapshot %s is empty", path)
	}
	return s.scan(f)
}

func (s *scanner) scan(file io.ReadSeeker) error {
	s.file, s.in = file, bufio.NewReaderSize(file, 32<<10)

	var err error
	if head, _ := s.in.Peek(magicLength); bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY")) {
		err = s.snapshot()
	} else {
		err = s.commands()
	}

	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// commands reads the rest of a file, and returns the error that has ended it.
func (s *scanner) commands() (err error) {
	for err == nil {
		err = s.command()
	}
	return err
}

// command reads one array of strings, or a comment with a time.
func (s *scanner) command() error {
	if next, _ := s.in.Peek(1); string(next) == "#" {
		_, err := s.line()
		return err
	}

	count, err := s.header('*')
	if err != nil {
		return err
	}
	name, err := s.argument(true)
	isFunction := strings.EqualFold(name, "function")

	last := ""
	for ; count > 1 && err == nil; count-- {
		last, err = s.argument(isFunction)
	}
	if err != nil {
		return err
	}

	s.library(last)
	s.HasKeys = s.HasKeys || !(isFunction || strings.EqualFold(name, "select"))
	return nil
}

func (s *scanner) library(code string) {
	if strings.HasPrefix(code, s.heading) {
		s.Code = code
	}
}

// argument reads a string. It returns "" for one that is long or not wanted.
func (s *scanner) argument(wanted bool) (string, error) {
	size, err := s.header('$')
	if err != nil {
		return "", err
	}

	var text []byte
	if wanted {
		text, err = s.take(size)
	} else {
		err = s.skip(size)
	}
	if err != nil {
		return "", err
	}

	end, err := s.line()
	if err == nil && len(end) > 0 {
		err = errFormat
	}
	return string(text), err
}

// header reads a line such as "$5".
func (s *scanner) header(kind byte) (int64, error) {
	line, err := s.line()
	if err != nil {
		return 0, err
	}
	if len(line) == 0 || line[0] != kind {
		return 0, errFormat
	}

	n, err := strconv.ParseUint(string(line[1:]), 10, 40)
	if err != nil {
		return 0, errFormat
	}
	return int64(n), nil
}

// line returns a line without its end. The result is valid until the next read.
func (s *scanner) line() ([]byte, error) {
	line, err := s.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, errFormat
	}
	return bytes.TrimSuffix(line, []byte("\r\n")), err
}

// take returns the next bytes, or skips them if they exceed maxCode.
func (s *scanner) take(size int64) ([]byte, error) {
	if size > maxCode {
		return nil, s.skip(size)
	}

	data := make([]byte, size)
	_, err := io.ReadFull(s.in, data)
	return data, err
}

// skip passes over bytes without reading them from the disk.
func (s *scanner) skip(size int64) error {
	buffered := int64(s.in.Buffered())
	if size <= buffered {
		_, err := s.in.Discard(int(size))
		return err
	}

	_, err := s.file.Seek(size-buffered, io.SeekCurrent)
	s.in.Reset(s.file)
	return err
}
