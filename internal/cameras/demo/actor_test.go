package demo

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"time"
)

// Actor, as the first argument, makes the test binary play a part without FrameDB. The
// second argument names a fault that a real deployment cannot be made to show.
const Actor = "actor"

// Act plays the part; see Part.Args. It returns the exit code.
func Act(args []string) int {
	fault := args[0]
	var p Part
	f := flag.NewFlagSet("", flag.ContinueOnError)
	f.StringVar((*string)(&p.Role), "role", "", "")
	f.StringVar((*string)(&p.Group), "group", "", "")
	f.IntVar(&p.Index, "index", 0, "")
	f.IntVar(&p.Frames, "frames", 0, "")
	for _, name := range []string{"source", "node-tag", "run", "input", "fps"} {
		f.String(name, "", "")
	}
	if err := f.Parse(args[1:]); err != nil {
		return 2
	}
	lines := json.NewEncoder(os.Stdout)
	// Ready comes last, so that the run's patience never expires while frames are due.
	if p.Role == RoleWriter {
		defer lines.Encode(event{Ready: true})
		return actWriter(p, fault, lines)
	}
	for n := range uint64(p.Frames) {
		if assigned := n%groupSize == uint64(p.Index); !assigned {
			continue
		}
		e := receivedEvent(n, fmt.Append(nil, "frame ", n))
		e.Redis, e.Deliveries = p.Role == RoleRedisReader, 1
		if p.Role == RoleConsumer && p.Group == groups[1] && n == 3 {
			switch fault {
			case "lost":
				continue
			case "changed":
				e.Sum[0] ^= 1
			case "swapped":
				e.Sum = receivedEvent(n, []byte("frame 2")).Sum
			case "crash":
				fmt.Fprintln(os.Stderr, "it hurts")
				return 3
			case "babble":
				fmt.Println("hello")
			}
		}
		lines.Encode(e)
	}
	lines.Encode(event{Ready: true})
	io.Copy(io.Discard, os.Stdin) // until the run is over
	return 0
}

func actWriter(p Part, fault string, lines *json.Encoder) int {
	for n := range uint64(p.Frames) {
		if fault == "full" && n == 5 {
			fmt.Fprintln(os.Stderr, "memory is full")
			return 1
		}
		e := receivedEvent(n, fmt.Append(nil, "frame ", n))
		e.At = e.At.Add(time.Duration(n) * time.Millisecond)
		lines.Encode(e)
		e.Redis = true
		lines.Encode(e)
	}
	return 0
}
