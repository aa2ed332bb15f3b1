package videotest

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
)

// BFrames says how a Camera reorders its pictures. With the zero value, it does not.
type BFrames struct {
	Count   int  // between two other pictures
	Pyramid bool // some of them are references for the others
	OpenGOP bool // those that are shown before a keyframe are sent after it
}

// args returns the arguments that select the B-frames. They follow those of H265.
func (b BFrames) args(isH265 bool) []string {
	if b.Count == 0 {
		return []string{"-bf", "0"}
	}

	digit := map[bool]int{true: 1}
	params := fmt.Sprintf("bframes=%d:b-adapt=0:open-gop=%d", b.Count, digit[b.OpenGOP])
	if isH265 {
		return []string{"-x265-params", fmt.Sprintf("%s:%s:rc-lookahead=10:b-pyramid=%d", x265Params, params, digit[b.Pyramid])}
	}
	return []string{"-x264-params", params + ":b-pyramid=" + map[bool]string{false: "none", true: "normal"}[b.Pyramid]}
}

// shownOrder returns, for each picture of a file, how many are shown before it.
func (c *Camera) shownOrder(path string) []int {
	c.t.Helper()
	text, err := exec.Command("ffprobe", "-v", "error", "-show_entries", "frame=pkt_pos", "-of", "json", path).Output()
	c.check(err)

	var shown struct {
		Frames []struct {
			Offset int `json:"pkt_pos,string"`
		}
	}
	c.check(json.Unmarshal(text, &shown))

	order := make([]int, len(shown.Frames))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return shown.Frames[a].Offset - shown.Frames[b].Offset })
	return order
}
