package s3

// nullVersion is the version that S3 gives to objects in a bucket without versioning.
const nullVersion = "null"

// checkVersion accepts only nullVersion, or no version.
func checkVersion(id string) error {
	if id != "" && id != nullVersion {
		return notImplemented.errorf("FrameDB keeps no versions: leave out the version ID")
	}
	return nil
}

// getBucketVersioning returns no status, which means that versioning was never enabled.
func (c *call) getBucketVersioning() error { return c.respond("VersioningConfiguration", struct{}{}) }

type versionEntry struct {
	objectEntry
	VersionID string `xml:"VersionId"`
	IsLatest  bool
}

// listVersions lists each object as its only version.
func (c *call) listVersions() error {
	marker, versionMarker := c.query.Get("key-marker"), c.query.Get("version-id-marker")
	if checkVersion(versionMarker) != nil {
		return invalidArgument.errorf("version-id-marker is %.40q: give %s, or leave it out", versionMarker, nullVersion)
	}

	page, next, err := c.listPage(marker)
	if err != nil {
		return err
	}

	result := struct {
		listResult
		KeyMarker           string
		VersionIDMarker     string `xml:"VersionIdMarker"`
		NextKeyMarker       string `xml:",omitempty"`
		NextVersionIDMarker string `xml:"NextVersionIdMarker,omitempty"`
		Version             []versionEntry
	}{listResult: page, KeyMarker: c.encodeKey(marker), VersionIDMarker: versionMarker, NextKeyMarker: c.encodeKey(next)}
	if next != "" {
		result.NextVersionIDMarker = nullVersion
	}

	for _, entry := range page.Contents {
		result.Version = append(result.Version, versionEntry{entry, nullVersion, true})
	}
	result.Contents = nil
	return c.respond("ListVersionsResult", result)
}
