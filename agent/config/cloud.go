package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// DefaultForgetDeletedAfter is the default of forget_deleted_after.
	DefaultForgetDeletedAfter = 10 * time.Minute
	maxForgetDeletedAfter     = 365 * 24 * time.Hour
)

// labelPattern matches a label of Kubernetes: an optional prefix, a name and an optional value.
var labelPattern = regexp.MustCompile(`^([a-z0-9.-]{1,253}/)?[A-Za-z0-9][\w.-]{0,62}(=[\w.-]{0,63})?$`)

func defaultEphemeralLabels() []string {
	return []string{
		"karpenter.sh/capacity-type=spot",
		"eks.amazonaws.com/capacityType=SPOT",
		"cloud.google.com/gke-spot=true",
		"cloud.google.com/gke-preemptible=true",
		"kubernetes.azure.com/scalesetpriority=spot",
		"kubernetes.azure.com/priority=spot",
		"node-lifecycle=spot",
		"node-role.kubernetes.io/spot-worker",
		"machine.openshift.io/interruptible-instance",
	}
}

// fillCloud sets the defaults for nodes that come and go. An empty list of labels stays empty.
func (c *Config) fillCloud(labelsGiven bool) {
	fill(&c.ForgetDeletedAfter, DefaultForgetDeletedAfter)
	if !labelsGiven {
		c.EphemeralLabels = defaultEphemeralLabels()
	}

	// An empty variable is a list with one empty entry.
	c.EphemeralLabels = slices.DeleteFunc(c.EphemeralLabels, func(label string) bool { return label == "" })
}

// checkLabel refuses an entry of ephemeral_labels that no Node could have.
func checkLabel(label string) error {
	if !labelPattern.MatchString(label) {
		return fmt.Errorf("%.100q is not a label of Kubernetes: give KEY=VALUE or KEY, such as karpenter.sh/capacity-type=spot", label)
	}
	return nil
}

// IsEphemeral reports whether the agent is ephemeral on a Node with these labels.
func IsEphemeral(c *Config, labels map[string]string) bool {
	return c.Ephemeral || slices.ContainsFunc(c.EphemeralLabels, func(label string) bool {
		key, wanted, hasValue := strings.Cut(label, "=")
		value, exists := labels[key]
		return exists && (!hasValue || value == wanted)
	})
}
