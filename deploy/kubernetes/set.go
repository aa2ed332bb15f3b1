package kubernetes

import (
	"maps"
	"path/filepath"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/lib/serverid"
)

// Names of containers and volumes.
const (
	redisContainer    = "redis"
	sentinelContainer = "sentinel"
	metricsContainer  = "metrics"

	dataVolume   = "redis-data"
	confVolume   = "framedb"
	socketVolume = "sockets"
)

// redisUser is the user and group ID of the servers. The Redis images use it for nothing
// else.
const redisUser = 999

const (
	// handoverWait is how long a master's pod waits for a hand-over before it stops, in seconds.
	handoverWait = 30
	// terminationGrace is the termination grace period in seconds. It adds more than Redis' shutdown-timeout.
	terminationGrace = handoverWait + 15
)

// set returns the StatefulSet. Its template holds only settings that require a new pod.
// Settings that can change at run time are in the ConfigMap, where a change restarts
// nothing. The update strategy is OnDelete, so that members restart only when it is safe.
func (d *Design) set() *appsv1.StatefulSet {
	policy := appsv1.ParallelPodManagement
	if d.startsInOrder() {
		policy = appsv1.OrderedReadyPodManagement
	}
	set := &appsv1.StatefulSet{
		TypeMeta: typeMeta(appsv1.SchemeGroupVersion, "StatefulSet"), ObjectMeta: d.meta(setName(d.Name)),
		Spec: appsv1.StatefulSetSpec{
			Replicas:             new(int32(d.Members)),
			ServiceName:          headlessName(d.Name),
			PodManagementPolicy:  policy,
			UpdateStrategy:       appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
			RevisionHistoryLimit: new(int32(2)),
			Selector:             &metav1.LabelSelector{MatchLabels: d.selector()},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: mergeLabels(d.labels(), d.selector()), Annotations: d.Spec.Kubernetes.Annotations},
				Spec:       d.pod(),
			},
		},
	}
	set.Annotations = map[string]string{specAnnotation: specJSON(d.Spec)}
	if len(d.scheduling.avoided) > 0 {
		set.Annotations[avoidsAnnotation] = strings.Join(d.scheduling.avoided, " ")
	}
	if d.Spec.Backup {
		set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{d.claim()}
		set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenDeleted: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
			WhenScaled:  appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
		}
	}
	return set
}

// startsInOrder keeps the policy of an adopted StatefulSet, but not with backup: the first pod would wait
// for the data of the later ones, which Kubernetes creates only once the first is ready.
func (d *Design) startsInOrder() bool { return d.Kept.Ordered && !d.Spec.Backup }

func (d *Design) pod() corev1.PodSpec {
	pod := corev1.PodSpec{
		NodeSelector:                  map[string]string{tagLabel: string(d.Spec.NodeTag)},
		Tolerations:                   d.overrides.tolerations,
		PriorityClassName:             d.Spec.Kubernetes.PriorityClass,
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: new(int64(terminationGrace)),
		// Sentinel blocks while it resolves a name. A lost query, as when a node fails, blocks it
		// for 5 s by default. After blocking for 2 s it enters TILT mode and prevents failovers
		// for 30 s.
		DNSConfig: &corev1.PodDNSConfig{Options: []corev1.PodDNSConfigOption{
			{Name: "timeout", Value: new("1")}, {Name: "attempts", Value: new("2")},
		}},
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true),
			RunAsUser:    new(int64(redisUser)), RunAsGroup: new(int64(redisUser)), FSGroup: new(int64(redisUser)),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		// Spread the members if several nodes have the tag, but allow them to share a node.
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
			MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector: &metav1.LabelSelector{MatchLabels: d.selector()},
		}},
		Containers: []corev1.Container{d.redisContainer(), d.sentinelContainer()},
		Volumes:    d.volumes(),
	}
	if d.overrides.affinity != nil {
		pod.Affinity = &corev1.Affinity{NodeAffinity: d.overrides.affinity}
	}
	if d.Spec.Node != "" {
		pod.Affinity = &corev1.Affinity{NodeAffinity: d.narrowedAffinity(corev1.NodeSelectorOpIn, string(d.Spec.Node))}
	}
	if len(d.scheduling.avoided) > 0 {
		pod.Affinity = &corev1.Affinity{NodeAffinity: d.narrowedAffinity(corev1.NodeSelectorOpNotIn, d.scheduling.avoided...)}
	}
	if d.Spec.AcrossNodes {
		pod.Affinity = &corev1.Affinity{NodeAffinity: d.overrides.affinity, PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
				TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: d.selector()},
			}},
		}}
	}
	if d.Spec.EnableMetrics {
		pod.Containers = append(pod.Containers, d.metricsContainer())
	}
	for _, name := range d.Layout.PullSecrets {
		pod.ImagePullSecrets = append(pod.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	return pod
}

// narrowedAffinity adds to the user's node affinity that it requires or excludes nodes. It matches a node's
// name, because the hostname label may differ from that, and spec.nodeName would bypass the
// scheduler, which honors a cordon and binds volumes.
func (d *Design) narrowedAffinity(op corev1.NodeSelectorOperator, nodes ...string) *corev1.NodeAffinity {
	affinity := new(corev1.NodeAffinity)
	if d.overrides.affinity != nil {
		affinity = d.overrides.affinity.DeepCopy()
	}
	if affinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		affinity.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}}
	}

	// The terms are alternatives, so each must name the nodes.
	terms := affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	for i := range terms {
		for _, node := range nodes {
			terms[i].MatchFields = append(terms[i].MatchFields, corev1.NodeSelectorRequirement{
				Key: metav1.ObjectNameField, Operator: op, Values: []string{node},
			})
		}
	}
	return affinity
}

func (d *Design) volumes() []corev1.Volume {
	name := corev1.LocalObjectReference{Name: serviceName(d.Name)}
	all := []corev1.Volume{
		{Name: confVolume, VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{
			DefaultMode: new(int32(0o440)),
			Sources: []corev1.VolumeProjection{
				{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: name}},
				{Secret: &corev1.SecretProjection{LocalObjectReference: name}},
			},
		}}},
		{Name: socketVolume, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{
			Path: d.Layout.SocketDir, Type: new(corev1.HostPathDirectoryOrCreate),
		}}},
	}
	if !d.Spec.Backup {
		all = append(all, corev1.Volume{Name: dataVolume, VolumeSource: corev1.VolumeSource{EmptyDir: new(corev1.EmptyDirVolumeSource)}})
	}
	return all
}

func (d *Design) container(name, image string) corev1.Container {
	return corev1.Container{
		Name: name, Image: image, ImagePullPolicy: corev1.PullPolicy(d.Layout.PullPolicy),
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		Env: []corev1.EnvVar{{Name: "POD_NAME", ValueFrom: &corev1.EnvVarSource{
			FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"},
		}}},
	}
}

func (d *Design) redisContainer() corev1.Container {
	c := d.container(redisContainer, d.Layout.RedisImage)
	c.Command = []string{"redis-server"}
	c.Args = []string{
		serverid.PodDir(d.Name) + "/" + redisConfKey,
		"--replica-announce-ip", "$(POD_NAME)." + d.Layout.podDomain(d.Name),
		"--unixsocket", filepath.Join(socketDir, "$(POD_NAME).sock"),
	}
	c.Ports = []corev1.ContainerPort{containerPort("redis", redisPort)}
	c.VolumeMounts = []corev1.VolumeMount{mount(dataVolume, dataDir, false), mount(confVolume, confDir, true), mount(socketVolume, socketDir, false)}
	c.VolumeMounts = append(c.VolumeMounts, mount(confVolume, serverid.PodDir(d.Name), true))
	c.Resources = d.redisResources()
	// A full sync may take long, so the startup probe allows a day. After that, Redis is
	// killed only if it stops responding.
	c.StartupProbe = probe(2, 43200, "sh", confDir+"/"+readyKey)
	c.ReadinessProbe = probe(10, 2, "sh", confDir+"/"+readyKey)
	c.LivenessProbe = probe(30, 3, "sh", "-c", redisAlive)
	c.Lifecycle = awaitHandover()
	return c
}

func (d *Design) sentinelContainer() corev1.Container {
	c := d.container(sentinelContainer, d.Layout.RedisImage)
	c.Command = []string{"sh", confDir + "/" + startSentinelKey}
	c.Ports = []corev1.ContainerPort{containerPort("redis-sentinel", sentinelPort)}
	c.VolumeMounts = []corev1.VolumeMount{mount(dataVolume, dataDir, false), mount(confVolume, confDir, true)}
	c.VolumeMounts = append(c.VolumeMounts, mount(dataVolume, serverid.PodDir(d.Name), false))
	c.Env = append(c.Env, corev1.EnvVar{Name: "NAMED_DIR", Value: serverid.PodDir(d.Name)})
	c.Resources = d.sidecarResources("20m")
	c.ReadinessProbe = &corev1.Probe{PeriodSeconds: 10, ProbeHandler: corev1.ProbeHandler{
		TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(sentinelPort)},
	}}
	c.LivenessProbe = probe(30, 3, "sh", "-c", sentinelAlive)
	c.Lifecycle = awaitHandover() // the quorum may need this Sentinel
	return c
}

func awaitHandover() *corev1.Lifecycle {
	return &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: []string{"sh", confDir + "/" + preStopKey}}}}
}

func (d *Design) metricsContainer() corev1.Container {
	c := d.container(metricsContainer, d.Layout.ExporterImage)
	c.Env = append(c.Env,
		// The socket works with and without TLS.
		corev1.EnvVar{Name: "REDIS_ADDR", Value: "unix://" + filepath.Join(socketDir, "$(POD_NAME).sock")},
		corev1.EnvVar{Name: "REDIS_USER", Value: probeUser},
		corev1.EnvVar{Name: "REDIS_PASSWORD", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: serviceName(d.Name)}, Key: peerKey,
		}}},
		// CONFIG would reveal the passwords.
		corev1.EnvVar{Name: "REDIS_EXPORTER_CONFIG_COMMAND", Value: "-"})
	c.Ports = []corev1.ContainerPort{containerPort("metrics", metricsPort)}
	c.VolumeMounts = []corev1.VolumeMount{mount(socketVolume, socketDir, true)}
	c.Resources = d.sidecarResources("10m")
	return c
}

// baseMemory is the memory that an empty Redis needs, in bytes.
const baseMemory = 64 << 20

// redisResources returns the requests and limits of the Redis container. If max_memory is
// set, the memory limit is the sum of baseMemory, max_memory, half of max_memory for
// fragmentation and a backup's fork, and 1 GiB for the buffers of a slow replica or of
// clients (redisconf.ClientLimits). Changing the formula would restart all members. There
// is no CPU limit, because throttling would stall Redis. A default max_memory is not added
// to the request, so it does not affect scheduling.
func (d *Design) redisResources() corev1.ResourceRequirements {
	frames := d.Spec.MaxMemory
	reserved := frames
	if d.Spec.MaxMemoryDefault {
		reserved = 0
	}
	r := requests("50m", baseMemory+reserved)
	if frames > 0 {
		limit := baseMemory + frames + frames/2 + redisconf.DefaultReplicaBuffer
		r.Limits = corev1.ResourceList{corev1.ResourceMemory: *resource.NewQuantity(limit, resource.BinarySI)}
	}
	r.Requests = override(r.Requests, d.overrides.resources.Requests)
	r.Limits = override(r.Limits, d.overrides.resources.Limits)
	return r
}

// sidecarResources returns the resources of Sentinel or the exporter. They have a limit wherever Redis
// has one, because a quota on limits refuses a pod in which any container has none.
func (d *Design) sidecarResources(cpu string) corev1.ResourceRequirements {
	limits := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("500m"),
		corev1.ResourceMemory: resource.MustParse("256Mi"),
	}
	maps.DeleteFunc(limits, func(name corev1.ResourceName, _ resource.Quantity) bool {
		_, limited := d.redisResources().Limits[name]
		return !limited
	})

	r := requests(cpu, 32<<20)
	r.Limits = limits
	return r
}

func requests(cpu string, memory int64) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: *resource.NewQuantity(memory, resource.BinarySI),
	}}
}

func probe(period, failures int32, command ...string) *corev1.Probe {
	return &corev1.Probe{
		PeriodSeconds: period, FailureThreshold: failures, TimeoutSeconds: 5,
		ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: command}},
	}
}

func containerPort(name string, number int32) corev1.ContainerPort {
	return corev1.ContainerPort{Name: name, ContainerPort: number, Protocol: corev1.ProtocolTCP}
}

func mount(volume, path string, readOnly bool) corev1.VolumeMount {
	return corev1.VolumeMount{Name: volume, MountPath: path, ReadOnly: readOnly}
}
