package config

// replacementOf returns what to do instead of setting a key that agents no longer have, or "" for any other key.
func replacementOf(key string) string {
	switch key {
	case "gossip_key_file":
		return "rename it to secret_file, which takes the same file"
	case "gossip_encryption":
		return "remove it, because gossip is always encrypted with a key from secret_file"
	case "s3_create_buckets":
		return "remove it. S3 creates buckets for an admin's token, for the user of an agent with --dev, " +
			"and on loopback with anonymous_role: admin"
	}
	return ""
}
