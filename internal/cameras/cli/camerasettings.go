package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client/wire"
)

// settingsFlags are the flags that camera add and camera update share.
type settingsFlags struct {
	sources.CameraFlags
	decoding wire.IngestionSpec
	wait     time.Duration
	noWait   bool
}

func (fl *settingsFlags) add(a *command.App, cmd *cobra.Command) {
	fl.AddSettings(cmd, &fl.decoding, "")

	f := cmd.Flags()
	f.StringVar((*string)(&fl.decoding.Pixels), "pixels", "", "the format of the frames: jpeg, or bgr24 for raw pixels")
	f.StringSliceVar(&fl.decoding.Sizes, "sizes", nil, "the sizes of the frames, such as 1920x1080,640x360 (default: the mapping's, or else the camera's)")
	f.DurationVar(&fl.wait, "wait", wire.DefaultCameraWait, "how long to wait for a frame")
	f.BoolVar(&fl.noWait, "no-wait", false, "do not wait for a frame")
	command.Must(cmd.RegisterFlagCompletionFunc("record", a.CompleteFrom(-1, command.RecordingTargets, nil)))
}

func (fl *settingsFlags) waitTime() time.Duration {
	if fl.noWait {
		return 0
	}
	return fl.wait
}

// named returns the settings whose flags were given.
func (fl *settingsFlags) named(cmd *cobra.Command, source string) (settings wire.CameraSettings, err error) {
	given := cmd.Flags().Changed
	switch {
	case given("record") && fl.Record.Instance == "":
		return settings, command.Usagef(cmd, "--record needs a bucket. To end a recording, run: framedb recording stop %s", source)
	case given("record-keep") && fl.Keep < time.Millisecond:
		return settings, command.Usagef(cmd, "--record-keep needs a positive duration")
	}

	if fl.LoginFile != "" {
		if err := fl.ReadLogin(cmd, "--login-file"); err != nil {
			return settings, err
		}
	}
	if fl.CAFile != "" {
		if err := fl.ReadCA(cmd, "--ca-file"); err != nil {
			return settings, err
		}
	}

	return wire.CameraSettings{
		URL:        fl.Camera.URL,
		Login:      ifGiven(cmd, "login-file", fl.Camera.Login),
		CA:         ifGiven(cmd, "ca-file", fl.Camera.CA),
		Insecure:   ifGiven(cmd, "insecure", fl.Camera.Insecure),
		Node:       ifGiven(cmd, "node", fl.Camera.Node),
		FPS:        ifGiven(cmd, "fps", fl.decoding.FPS),
		Pixels:     fl.decoding.Pixels,
		Sizes:      ifGiven(cmd, "sizes", command.NotNil(fl.decoding.Sizes)),
		Keyframes:  ifGiven(cmd, "keyframes", fl.decoding.Keyframes),
		Rotate:     ifGiven(cmd, "rotate", fl.decoding.Rotate),
		Fit:        fl.decoding.Fit,
		OnDemand:   ifGiven(cmd, "on-demand", fl.decoding.OnDemand),
		Record:     fl.Record.Instance,
		RecordKeep: ifGiven(cmd, "record-keep", fl.Keep.Milliseconds()),
		RecordOnly: ifGiven(cmd, "record-only", fl.Record.Only),

		RecordURL:    ifGiven(cmd, "record-url", fl.Record.URL),
		RecordOffset: ifGiven(cmd, "record-offset", fl.Offset.Milliseconds()),
	}, nil
}

// ifGiven returns the value of a flag that was given, or nil.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// inSettingsFlag rewrites an error about a field of wire.AddCamera to name the flag.
func inSettingsFlag(err error, urlFlag string) error {
	return command.WithFlagName(err, map[string]string{
		"url": urlFlag, "login": "--login-file", "ca": "--ca-file", "insecure": "--insecure", "node": "--node", "node_tag": "--node-tag", "cluster": "--cluster",
		"fps": "--fps", "pixels": "--pixels", "sizes": "--sizes", "keyframes": "--keyframes", "rotate": "--rotate", "fit": "--fit",
		"record": "--record", "record_keep_ms": "--record-keep (in ms)", "record_only": "--record-only", "wait": "--wait", "on_demand": "--on-demand",
		"record_url": "--record-url", "record_offset_ms": "--record-offset (in ms)",
	})
}
