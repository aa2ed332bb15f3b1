package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/internal/lib/shell"
)

// logLines is how many lines of a log's end are read. The API server's limit in bytes would cut off the end.
const logLines = 40

// logReader is a Client that also reads the logs of containers.
type logReader interface {
	// lastLog returns the end of the log of a container's latest start.
	lastLog(ctx context.Context, namespace, pod, container string) (string, error)
}

var _ logReader = (*api)(nil)

func (a *api) lastLog(ctx context.Context, namespace, pod, container string) (string, error) {
	options := &corev1.PodLogOptions{Container: container, TailLines: new(int64(logLines)), LimitBytes: new(int64(appendonly.LogBytes))}
	log, err := a.core.Get().Namespace(namespace).Resource("pods").Name(pod).SubResource("log").VersionedParams(options, parameters).DoRaw(ctx)
	return string(log), err
}

// failedStart is the log of a Redis container that has exited with an error.
type failedStart struct{ containerID, log string }

// failedContainer returns the ID of a stopped container whose program has given up, or "".
func failedContainer(c corev1.ContainerStatus) string {
	ended := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	if ended == nil || ended.ExitCode != 1 { // after a kill, reading the log would only delay the failover
		return ""
	}
	return ended.ContainerID
}

// explainFailure gives a Redis that cannot load its files the cause and the remedy.
func (d *Driver) explainFailure(ctx context.Context, k *clusterCache, p pod, state memberState, redis *deploy.Process) {
	files := d.filesOf(p)

	var damage string
	switch {
	case state.emptyBase:
		damage = "its backup is damaged: its file *.base.rdb is empty; " + files.ReplaceBackup()
	case p.redis.failed != "":
		damage = files.LoggedDamage(d.logOf(ctx, k, p))
	default:
		return
	}

	if damage == "" {
		redis.Reason += "; see `" + files.Log + "`"
		return
	}

	// Otherwise the kubelet waits for up to five minutes.
	redis.Reason = fmt.Sprintf("%s; afterwards, restart it with `%s`", damage, d.kubectl("delete", "pod", string(p.name)))
	redis.Damaged = true
}

// filesOf describes a pod's files. Commands run in the Sentinel's container, which shares the volume.
func (d *Driver) filesOf(p pod) appendonly.Files {
	return appendonly.Files{
		Dir: dataDir, HasBackup: p.hasClaim,
		Log: d.kubectl("logs", string(p.name), "-c", redisContainer),
		Command: func(words ...string) string {
			return d.kubectl(slices.Concat([]string{"exec", "-it", string(p.name), "-c", sentinelContainer, "--"}, words)...)
		},
		Aside: func(path string) string { return fmt.Sprintf("%s.damaged-%.8s", path, p.uid) },
	}
}

func (d *Driver) kubectl(args ...string) string {
	return "kubectl -n " + d.cfg.Namespace + " " + shell.Join(args...)
}

// logOf returns the log of a failed Redis, or "" if it cannot be read. It asks once for each
// start, because the request goes to a kubelet, which may not answer.
func (d *Driver) logOf(ctx context.Context, k *clusterCache, p pod) string {
	reader, canRead := d.cfg.Client.(logReader)
	if known := k.failedStarts[p.name]; known.containerID == p.redis.failed || !canRead {
		return known.log
	}

	ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
	defer cancel()
	log, err := reader.lastLog(ctx, d.cfg.Namespace, string(p.name), redisContainer)
	if err != nil {
		d.log.Warn("cannot read the log of a failed Redis", "member", p.name, "err", err)
		log = ""
	}

	if k.failedStarts == nil {
		k.failedStarts = map[wire.FrameDBID]failedStart{}
	}
	k.failedStarts[p.name] = failedStart{p.redis.failed, log}
	return log
}
