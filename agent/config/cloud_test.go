package config

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestAgentIsEphemeralBySettingOrLabel(t *testing.T) {
	spot := map[string]string{"karpenter.sh/capacity-type": "spot"}
	for _, c := range []struct {
		env, file string
		labels    map[string]string
		want      bool
	}{
		{},
		{env: "FRAMEDB_EPHEMERAL=true", want: true},
		{labels: spot, want: true},
		{labels: map[string]string{"eks.amazonaws.com/capacityType": "SPOT"}, want: true},
		{labels: map[string]string{"cloud.google.com/gke-spot": "true"}, want: true},
		{labels: map[string]string{"kubernetes.azure.com/scalesetpriority": "spot"}, want: true},
		{labels: map[string]string{"karpenter.sh/capacity-type": "on-demand"}},
		{labels: map[string]string{"node-lifecycle": "spot"}, want: true},
		{labels: map[string]string{"node-lifecycle": "on-demand"}},
		{labels: map[string]string{"node-role.kubernetes.io/spot-worker": "true"}, want: true},
		{labels: map[string]string{"machine.openshift.io/interruptible-instance": ""}, want: true},
		{env: "FRAMEDB_EPHEMERAL_LABELS=", labels: spot},
		{file: "ephemeral_labels: []", labels: spot},
		{env: "FRAMEDB_EPHEMERAL_LABELS=pool=gpu", labels: spot},
		{env: "FRAMEDB_EPHEMERAL_LABELS=pool=gpu,burst", labels: map[string]string{"burst": "any"}, want: true},
		{file: "ephemeral_labels: [pool=gpu]", labels: map[string]string{"pool": "gpu"}, want: true},
	} {
		cfg, err := load(t, nil, []string{c.env}, c.file)
		if got := IsEphemeral(&cfg, c.labels); err != nil || got != c.want {
			t.Errorf("%+v: got %t and %v", c, got, err)
		}
		if cfg.ForgetDeletedAfter != 10*time.Minute {
			t.Errorf("got forget_deleted_after %v, want 10m", cfg.ForgetDeletedAfter)
		}
	}
}

func TestCloudSettingsAreValidated(t *testing.T) {
	for env, want := range map[string]string{
		"FRAMEDB_EPHEMERAL=spot":              "ephemeral",
		"FRAMEDB_EPHEMERAL_LABELS=pool: gpu":  "ephemeral_labels",
		"FRAMEDB_EPHEMERAL_LABELS=pool!=gpu":  "ephemeral_labels",
		"FRAMEDB_EPHEMERAL_LABELS==gpu":       "ephemeral_labels",
		"FRAMEDB_FORGET_DELETED_AFTER=-1m":    "forget_deleted_after",
		"FRAMEDB_FORGET_DELETED_AFTER=always": "forget_deleted_after",
	} {
		if _, err := load(t, nil, []string{env}, ""); err == nil || wire.AsError(err).Field != want {
			t.Errorf("%s: got %v, want an error in %s", env, err, want)
		}
	}
}
