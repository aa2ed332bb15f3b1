package wire

// maxRecordOffset limits IngestRecord.Offset in both directions, in milliseconds. A segment that
// lies 5 s in the future is taken for a jump of the camera's clock.
const maxRecordOffset = 4000

// Address parses URL. Its errors name the field record.url, and do not quote it.
func (r *IngestRecord) Address() (CameraAddress, error) {
	return (&IngestCamera{URL: r.URL}).address("record.url")
}

// validateRecordURL checks the settings of a recording that has a stream of its own.
func (s *IngestionSpec) validateRecordURL() error {
	switch r := s.Record; {
	case r == nil || (r.URL == "" && r.Offset == 0):
		return nil
	case r.URL == "":
		return InField("record.offset_ms", Errorf(CodeInvalidArgument, "it applies only to a recording with a URL of its own: give one"))
	case s.Camera == nil:
		return InField("record.url", Errorf(CodeInvalidArgument, "it applies only to a camera: give one"))
	case r.Only:
		return InField("record.url", Errorf(CodeInvalidArgument, "a camera that is only recorded has one stream: leave this empty, and give the camera that URL"))
	case r.Offset < -maxRecordOffset || r.Offset > maxRecordOffset:
		return InField("record.offset_ms", Errorf(CodeInvalidArgument, "%d is out of range: give -%d to %[2]d", r.Offset, maxRecordOffset))
	}

	_, err := s.Record.Address()
	return err
}
