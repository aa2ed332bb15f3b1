package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func cameraCommand(a *command.App) *cobra.Command {
	return command.Group("camera", "Add, update, list and remove network cameras", cameraAdd(a), cameraUpdate(a))
}

func cameraAdd(a *command.App) *cobra.Command {
	var flags settingsFlags
	var add wire.AddCamera
	cmd := &cobra.Command{
		Use:   "add SOURCE URL",
		Short: "Add a camera, whose frames programs can then consume",
		Long: `Add a camera, whose frames programs can then consume. URL begins with rtsp, rtmp or http
(JPEG, MJPEG, FLV, MPEG-TS, HLS), each also with TLS. The source is mapped with consumer groups,
and moves when its node drains or dies. If there is no cluster, one is created.

The command waits for the first frame. If none comes, it prints the cause and exits with 5.
The camera stays, and an agent keeps trying.

Without --pixels, the frames are raw pixels in shared memory if they fit, and JPEGs otherwise.
They are JPEGs too if the command sees no frame, if the source exists and is not local, or if
the cluster has backup or spans nodes. To switch later, run camera update --pixels bgr24, and
source metadata --local.

A URL of a single JPEG is fetched again at the rate of --fps, by default once a second. With
--keyframes and B-frames, each frame arrives up to two keyframe intervals late.

--record-url gets the same login if its protocol, host and port are the same. Otherwise put
user:password@ into it. If the recording shows an event 200 ms after its result, give
--record-offset 200ms.`,
		Example:           "  framedb camera add gate rtsp://192.0.2.7/main --login-file login.txt --fps 5 --record archive",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) (err error) {
			flags.Camera.URL = args[1]
			if add.CameraSettings, err = flags.named(s.Cmd, args[0]); err != nil {
				return err
			}

			camera, err := s.Client.AddCamera(ctx, wire.SourceID(args[0]), add, flags.waitTime())
			if err != nil {
				return inSettingsFlag(err, "URL")
			}
			return printCamera(s, &camera, flags.waitTime())
		}),
	}

	flags.add(a, cmd)
	cmd.Flags().StringVar((*string)(&add.NodeTag), "node-tag", "", "the node tag of its mapping (default: the agent's tag with the most clusters)")
	cmd.Flags().StringVar((*string)(&add.Cluster), "cluster", "", "its cluster (default: the one whose node has the fewest cameras)")
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	command.Must(cmd.RegisterFlagCompletionFunc("cluster", a.CompleteClusters(-1)))
	return cmd
}

func cameraUpdate(a *command.App) *cobra.Command {
	var flags settingsFlags
	cmd := &cobra.Command{
		Use:   "update SOURCE",
		Short: "Change the named settings of a camera, and keep the others",
		Long: `Change the named settings of a camera, and keep the others. An empty value, 0 or false restores
a default, as in --login-file "" or --fps 0. --record-only also resets how the camera is decoded,
except --rotate.

The agent reconnects, and the command waits for a picture like framedb camera add.`,
		Example:           "  framedb camera update gate --fps 10\n  framedb camera update gate --login-file login.txt",
		ValidArgsFunction: a.CompleteFrom(1, cameraNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			settings, err := flags.named(s.Cmd, args[0])
			if err != nil {
				return err
			}
			if settings == (wire.CameraSettings{}) {
				return command.Usagef(s.Cmd, "name what to change, such as --fps 10")
			}

			camera, err := s.Client.UpdateCamera(ctx, wire.SourceID(args[0]), settings, flags.waitTime())
			if err != nil {
				return inSettingsFlag(err, "--url")
			}
			return printCamera(s, &camera, flags.waitTime())
		}),
	}

	flags.add(a, cmd)
	cmd.Flags().StringVar(&flags.Camera.URL, "url", "", "the camera's URL; the stored login stays if the protocol, host and port do")
	return cmd
}

// printCamera prints the result of a change. It fails if the command has waited for a picture in vain.
func printCamera(s *command.Session, c *wire.Camera, waited time.Duration) error {
	streams := c.Status.State == wire.CameraStreaming
	recordFails := streams && waited > 0 && c.Status.RecordState == wire.CameraDown

	err := s.Print(c, func() {
		if streams {
			fmt.Fprintln(s.Out, command.JoinSet(" ", string(c.Source), "is streaming", c.Status.Size, command.IfSet(c.Status.FPS, "at "+rateCell(c)+" fps"), "on", string(c.Status.Node)))
			printRecord(s, c)
		} else if waited <= 0 {
			fmt.Fprintf(s.Out, s.Advice("an agent is connecting to %s: see framedb camera list\n"), c.Source)
		}
		printNotes(s, c, command.IfSet(recordFails, c.Status.RecordTrouble))
	})
	if err == nil && recordFails {
		return wire.Errorf(wire.CodeUnavailable, "--record-url gives no video: %s\nThe frames go on, and an agent keeps trying. To correct it, give --record-url to framedb camera update %s",
			c.Status.RecordTrouble, c.Source)
	}
	if err != nil || streams || waited <= 0 {
		return err
	}

	cause := cmp.Or(c.Trouble, fmt.Sprintf("it is still connecting after %v", waited))
	return wire.Errorf(wire.CodeUnavailable, "%s sends no picture: %s\nThe camera stays, and an agent keeps trying. To correct it, give --url or --login-file to framedb camera update %[1]s",
		c.Source, cause)
}

// printRecord says where and how long a camera is recorded, unless the recording has its own stream that is down.
func printRecord(s *command.Session, c *wire.Camera) {
	if c.Record == nil {
		return
	}

	switch state := c.Status.RecordState; {
	case c.Record.URL == "" || state == wire.CameraStreaming:
		fmt.Fprintln(s.Out, "it is", sources.RecordCell(c.Record))
	case state == wire.CameraConnecting:
		fmt.Fprintln(s.Out, s.Advice("an agent is connecting to its record URL: see framedb camera list"))
	}
}

// printNotes leaves out a note about the cause that the command's error will name. cause may be empty.
func printNotes(s *command.Session, c *wire.Camera, cause string) {
	for _, note := range c.Notes {
		if cause == "" || !strings.HasSuffix(note, cause) {
			fmt.Fprintln(s.Out, note)
		}
	}
}

func printCameraRemoved(s *command.Session, c *wire.Camera) {
	fmt.Fprintf(s.Out, "the camera of %s is removed\n", c.Source)
	if c.Record != nil {
		fmt.Fprintf(s.Out, "its recording stays in %s until it expires\n", c.Record.Instance)
	}
	printNotes(s, c, "")
}

func cameraList(s *command.Session, all []wire.Camera) {
	t := command.NewTable(s.Out, "SOURCE", "CAMERA", "NODE", "STATE", "SIZE", "FRAMES/S", "PIXELS", "RECORDING", "CAUSE")
	for i := range all {
		c := &all[i]
		pixels := string(cmp.Or(c.Pixels, wire.PixelsJPEG)) + command.IfSet(c.Local, ", local")

		var recording string
		if r := c.Record; r != nil {
			recording = fmt.Sprintf("%s for %s", r.Instance, command.KeepText(cmp.Or(r.Keep, wire.DefaultRecordKeep))) + sources.RecordURLCell(r)
			pixels = command.IfSet(!r.Only, pixels)
		}
		t.Row(c.Source, c.Status.URL, c.Status.Node, c.Status.State, c.Status.Size, rateCell(c), pixels, recording, c.Trouble)
	}
	t.Flush()
}

func rateCell(c *wire.Camera) string { return fmt.Sprint(math.Round(c.Status.FPS*10) / 10) }

func cameraNames(ctx context.Context, c *client.Client, _ string) (names []string, err error) {
	all, err := c.Ingestions(ctx)
	for i := range all {
		if all[i].Camera != nil {
			names = append(names, string(all[i].Source))
		}
	}
	return names, err
}
