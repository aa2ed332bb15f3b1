package sources

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// CameraFlags are the flags of ingestion set for a camera and for recording.
type CameraFlags struct {
	Camera            wire.IngestCamera
	LoginFile, CAFile string
	Record            wire.IngestRecord
	Keep, Offset      time.Duration
}

func (fl *CameraFlags) add(cmd *cobra.Command, spec *wire.IngestionSpec) {
	f := cmd.Flags()
	f.StringVar(&fl.Camera.URL, "camera", "", "decode the camera at this URL: rtsp, rtmp or http (JPEG, MJPEG, FLV, MPEG-TS, HLS), each also with TLS")
	f.StringVar((*string)(&spec.Pixels), "pixels", "", "the format of the camera's frames: jpeg or bgr24 (default jpeg)")
	fl.AddSettings(cmd, spec, "camera-")
}

// AddSettings adds the flags that the camera commands have too, where they need no prefix.
func (fl *CameraFlags) AddSettings(cmd *cobra.Command, spec *wire.IngestionSpec, prefix string) {
	f := cmd.Flags()
	f.StringVar(&fl.LoginFile, prefix+"login-file", "", "a file with the camera's user:password")
	f.StringVar(&fl.CAFile, prefix+"ca-file", "", "a PEM file with the camera's certificate or its authority (default: the system's authorities)")
	f.BoolVar(&fl.Camera.Insecure, prefix+"insecure", false, "accept any certificate, so that whoever can intercept the connection gets the login")
	f.StringVar((*string)(&fl.Camera.Node), prefix+"node", "", "the node that connects to the camera (default: the owner of the source's cluster)")
	f.Float64Var(&spec.FPS, "fps", 0, "keep at most this many of the camera's frames per second (default: all)")
	AddPictureFlags(cmd, &spec.Keyframes, &spec.Rotate, &spec.Fit)
	f.BoolVar(&spec.OnDemand, "on-demand", false, "skip the frames that no consumer waits for; camera add does so unless you give --on-demand=false")
	f.StringVar((*string)(&fl.Record.Instance), "record", "", "also record the source in this bucket, set of buckets or other persistent instance")
	f.DurationVar(&fl.Keep, "record-keep", 0, "how long to keep the recording (default 24h)")
	f.BoolVar(&fl.Record.Only, "record-only", false, "record the camera and decode nothing, so the source gets no frames")
	f.StringVar(&fl.Record.URL, "record-url", "", "record this stream of the camera, such as its main stream, instead of the decoded one")
	f.DurationVar(&fl.Offset, "record-offset", 0, "how much later than the decoded stream that of --record-url leaves the camera, such as 200ms")
}

// AddPictureFlags adds the flags that cameras and video files share.
func AddPictureFlags(cmd *cobra.Command, keyframes *bool, rotate *int, fit *wire.Fit) {
	f := cmd.Flags()
	f.BoolVar(keyframes, "keyframes", false, "decode only the video's keyframes, which costs much less")
	f.IntVar(rotate, "rotate", 0, "turn the video clockwise by 90, 180 or 270 degrees, before it is scaled")
	f.StringVar((*string)(fit), "fit", "", "how the video gets a size of another shape: stretch, or pad with black (default stretch)")
}

// apply adds the camera and the recording to spec.
func (fl *CameraFlags) apply(cmd *cobra.Command, spec *wire.IngestionSpec) error {
	given := cmd.Flags().Changed
	for flag, isSet := range map[string]bool{"record-only": fl.Record.Only, "record-url": fl.Record.URL != "", "record-offset": fl.Offset != 0} {
		if isSet && !given("record") {
			return command.Usagef(cmd, "--%s needs --record, the bucket that stores the recording", flag)
		}
	}
	for _, flag := range []string{"camera-login-file", "camera-ca-file", "camera-insecure", "camera-node", "fps", "pixels", "keyframes", "rotate", "fit", "on-demand", "record-only", "record-url", "record-offset"} {
		if given(flag) && !given("camera") {
			return command.Usagef(cmd, "--%s needs --camera", flag)
		}
	}
	if given("record-keep") && (!given("record") || fl.Keep < time.Millisecond) {
		return command.Usagef(cmd, "--record-keep needs --record and a positive duration")
	}
	if given("record") {
		fl.Record.Keep, fl.Record.Offset, spec.Record = fl.Keep.Milliseconds(), fl.Offset.Milliseconds(), &fl.Record
	}
	if !given("camera") {
		return nil
	}
	if given("camera-login-file") {
		if err := fl.ReadLogin(cmd, "--camera-login-file"); err != nil {
			return err
		}
	}
	if given("camera-ca-file") {
		if err := fl.ReadCA(cmd, "--camera-ca-file"); err != nil {
			return err
		}
	}
	spec.Camera = &fl.Camera
	if err := spec.Validate(); err != nil {
		return inFlag(err)
	}
	return nil
}

func (fl *CameraFlags) ReadLogin(cmd *cobra.Command, flag string) error {
	text, err := textfile.Read(fl.LoginFile)
	if err != nil {
		return command.Usagef(cmd, "%s: %v", flag, err)
	}

	fl.Camera.Login = strings.TrimRight(string(text), "\n")
	if fl.Camera.Login == "" {
		return command.Usagef(cmd, "%s: %s is empty: write user:password into it", flag, fl.LoginFile)
	}
	return nil
}

func (fl *CameraFlags) ReadCA(cmd *cobra.Command, flag string) error {
	text, err := textfile.Read(fl.CAFile)
	if err != nil {
		return command.Usagef(cmd, "%s: %v", flag, err)
	}

	fl.Camera.CA = string(text)
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(text)) {
		return command.Usagef(cmd, "%s: %s has no certificate: give a file in PEM format", flag, fl.CAFile)
	}
	return nil
}

// cameraCell describes the camera of a spec, which must come from a response.
func cameraCell(spec *wire.IngestionSpec) string {
	return command.JoinSet(" ", spec.Camera.URL, command.IfSet(spec.Camera.Node, "on "+string(spec.Camera.Node)), command.IfSet(spec.FPS, fmt.Sprintf("at %v fps", spec.FPS)), command.IfSet(spec.Pixels, "as "+string(spec.Pixels)),
		command.IfSet(spec.Keyframes, "keyframes"), command.IfSet(spec.Rotate, fmt.Sprintf("turned by %d", spec.Rotate)), command.IfSet(spec.Fit, "fit by "+string(spec.Fit)), command.IfSet(spec.Camera.Insecure, "not verified"),
		command.IfSet(spec.OnDemand, "on demand"))
}

func RecordCell(r *wire.IngestRecord) string {
	return command.IfSet(r.Only, "only ") + fmt.Sprintf("recorded in %s for %s", r.Instance, command.KeepText(cmp.Or(r.Keep, wire.DefaultRecordKeep))) + RecordURLCell(r)
}

// RecordURLCell describes the recording's own stream, after a space. r must come from a response.
func RecordURLCell(r *wire.IngestRecord) string {
	return command.IfSet(r.URL, " from "+r.URL) + command.IfSet(r.Offset, fmt.Sprintf(" with an offset of %d ms", r.Offset))
}
