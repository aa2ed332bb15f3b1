// Actions that change the deployment. Each shows the equivalent `framedb` command.
import { h } from './dom.js';
import { change, get, path, retry } from './api.js';
import { route } from './address.js';
import { openDialog } from './dialog.js';
import { pollNow } from './poll.js';
import { count, memory, quantity, shell, sizePattern } from './format.js';

const size = { pattern: sizePattern, hint: 'Such as 512MiB or 4GB' };
const bucketSize = { name: 'size', label: 'Size', pattern: sizePattern, hint: 'Such as 500GiB or 2TB. Empty: it may fill its disk' };
const members = { name: 'replicas', label: 'Members', type: 'number', min: 1, max: 100, required: true, hint: 'Redis servers, including the master' };
const nameField = { name: 'name', label: 'Name', hint: 'Lower-case letters, digits and -', pattern: '[a-z0-9]([a-z0-9\\-]*[a-z0-9])?', maxlength: 40, required: true };
const tagsOf = (status) => [...new Set(status.members.filter((m) => m.alive).flatMap((m) => m.tags))].sort();
const majority = (replicas) => Math.floor(replicas / 2) + 1;

// runAction calls openDialog() and refreshes the open view after the change.
export const runAction = (dialog) => openDialog({ ...dialog, async done(values) { await dialog.done(values); pollNow(); } });

// withStatus fetches the current status before the dialog opens.
const withStatus = (dialog) => async () => runAction(dialog(await retry(() => get('v1/status'))));

export const createCluster = withStatus((status) => ({
	title: 'Create a cluster', text: 'Redis with its Sentinels. On servers, three or more members go to different nodes if the tag has one for each. Otherwise they share a node.',
	fields: [nameField, { name: 'tag', label: 'Node tag', options: tagsOf(status) },
		{ ...members, value: 3 }, { name: 'memory', label: 'Memory of each', ...size, hint: 'Empty: a part of the node’s memory' }],
	line: (v) => `framedb cluster create ${v.name || 'NAME'} --node-tag ${v.tag ?? 'TAG'} --replicas ${v.replicas}${v.memory && ` --max-memory ${shell(v.memory)}`}`,
	confirm: 'Create the cluster',
	done: (v) => change('POST', 'v1/clusters?wait=0', { name: v.name, node_tag: v.tag, replicas: +v.replicas, quorum: majority(v.replicas), ...(v.memory && { max_memory: quantity(v.memory) }) }),
	success: (v) => `${v.name} is being created.`,
}));
export const createBucket = withStatus((status) => ({
	title: 'Create a bucket', text: 'It keeps objects and recordings on the disks of nodes that carry the tag.',
	fields: [nameField, { name: 'tag', label: 'Node tag', options: tagsOf(status) },
		{ name: 'copies', label: 'Copies', options: ['1', '3'], hint: 'One dies with its disk. Three need three nodes, and survive the loss of one' }, bucketSize],
	line: (v) => `framedb bucket create ${v.name || 'NAME'} --node-tag ${v.tag ?? 'TAG'}${v.copies > 1 ? ` --copies ${v.copies}` : ''}${v.size && ` --size ${shell(v.size)}`}`,
	confirm: 'Create the bucket',
	done: (v) => change('POST', 'v1/buckets?wait=0', { name: v.name, node_tag: v.tag, size: v.size, ...(v.copies > 1 && { copies: +v.copies }) }),
	success(v) {
		location.hash = `#/${route().startsWith('#/objects') ? 'objects' : 'instances'}/${path(v.name)}`;
		return `${v.name} is being created.`;
	},
}));
export const resizeBucket = ({ framedb_id: id, bodies }) => runAction({
	title: `Resize ${id}`, text: 'Puts fail when the bucket is full. If it holds recordings, a smaller size may delete the oldest ones.',
	fields: [{ ...bucketSize, value: bodies.size }],
	line: (v) => `framedb bucket update ${shell(id)} --size ${shell(v.size || 'none')}`, confirm: 'Resize the bucket',
	done: (v) => change('PATCH', `v1/buckets/${path(id)}?wait=0`, { size: v.size || 'none' }),
	success: (v) => (v.size ? `${id} may hold ${v.size}.` : `${id} has no limit.`),
});
export const addCopies = ({ framedb_id: id, node_tag: tag }) => runAction({
	title: `Keep three copies of ${id}?`, text: `Two more nodes of the tag ${tag} get all its objects. Requests pause briefly. There is no way back to one copy.`,
	line: () => `framedb bucket update ${shell(id)} --copies 3`, confirm: 'Keep three copies',
	done: () => change('PATCH', `v1/buckets/${path(id)}?wait=0`, { copies: 3 }),
	success: () => `${id} gets two more copies.`,
});
export const removeBucket = ({ framedb_id: id, links }) => runAction({
	title: `Remove ${id}?`, text: `All its objects are deleted, including recordings and the results of jobs.${links ? ' The originals of linked folders stay.' : ''}`,
	line: () => `framedb bucket remove ${shell(id)}`, confirm: 'Remove the bucket', danger: true, retype: id,
	done: () => change('DELETE', `v1/buckets/${path(id)}?wait=0`),
	success() {
		location.hash = '#/instances';
		return `${id} is being removed.`;
	},
});

// The request names the new master, so a retry cannot cause a second failover. It has to wait, because its end cancels the failover.
export const failOver = (c, candidates) => runAction({
	title: `Fail over ${c.name}?`, text: 'Writes pause for a second or two, until the new master has all data. Programs then follow it.',
	fields: [{ name: 'to', label: 'New master', options: candidates }],
	line: (v) => `framedb cluster failover ${shell(c.name)} --to ${shell(v.to)}`, confirm: 'Change the master',
	done: (v) => change('POST', `v1/clusters/${path(c.name)}/failover?wait=120s`, { to: v.to }, { timeout: 130000 }),
	success: (v) => `${v.to} is the master.`,
});
// A quorum that was a majority stays a majority. Any other is kept as far as it fits.
const quorumFor = (c, replicas) => (c.quorum === majority(c.replicas) ? majority(replicas) : Math.min(c.quorum, replicas));
export const scaleCluster = (c) => runAction({
	title: `Scale ${c.name}`, text: `It has ${count(c.replicas, 'member')}. Sources continue to write meanwhile.`,
	fields: [{ ...members, value: c.replicas }],
	line: (v) => `framedb cluster scale ${c.name} --replicas ${v.replicas} --quorum ${quorumFor(c, v.replicas)}`, confirm: 'Scale the cluster',
	done: (v) => change('PATCH', `v1/clusters/${path(c.name)}?wait=0`, { replicas: +v.replicas, quorum: quorumFor(c, v.replicas) }),
	success: (v) => `${c.name} is being scaled to ${count(+v.replicas, 'member')}.`,
});
export const limitCluster = (c) => runAction({
	title: `Memory of ${c.name}`, text: `${c.max_memory ? `Each member may use ${memory(c.max_memory)}.` : 'Its members have no limit.'} The node must have the memory free.`,
	fields: [{ name: 'memory', label: 'Memory of each member', value: `${Math.ceil((c.max_memory || 2 ** 30) * 1.5 / 2 ** 20)}MiB`, required: true, ...size }],
	line: (v) => `framedb cluster update ${c.name} --max-memory ${shell(v.memory)}`, confirm: 'Change the limit',
	done: (v) => change('PATCH', `v1/clusters/${path(c.name)}?wait=0`, { max_memory: quantity(v.memory) }),
	success: (v) => `Each member of ${c.name} may use ${v.memory}.`,
});
export const removeCluster = (c, sources) => runAction({
	title: `Remove ${c.name}?`, text: `Its frames are lost. ${sources ? `${count(sources, 'source')} will write to another cluster with the node tag ${c.node_tag}, or nowhere if there is none.` : 'No source writes to it.'}`,
	line: () => `framedb cluster remove ${c.name}`, confirm: 'Remove the cluster', danger: true, retype: c.name,
	done: () => change('DELETE', `v1/clusters/${path(c.name)}?wait=0`),
	success: () => `${c.name} is being removed.`,
});

export const drainNode = (m, undo = false) => runAction({
	title: undo ? `Let ${m.name} take work again?` : `Drain ${m.name}?`,
	text: undo ? 'It can get clusters again.' : 'It takes no new work, and other nodes take over what they can, including its placed sources. Stored frames do not move.',
	line: () => `framedb node drain ${m.name}${undo ? ' --undo' : ''}`, confirm: undo ? 'End the drain' : 'Drain the node',
	done: () => change('PUT', `v1/nodes/${path(m.name)}/drain`, { draining: !undo }),
	success: () => (undo ? `${m.name} takes work again${m.cordoned ? ' once Kubernetes has uncordoned it' : ''}.` : `${m.name} is being drained.`),
});
export const removeNode = (name) => runAction({
	title: `Remove ${name}?`, text: 'Only for a node that is gone for good. If it comes back, it registers again.',
	line: () => `framedb node remove ${name}`, confirm: 'Remove the node', danger: true, retype: name,
	done: () => change('DELETE', `v1/nodes/${path(name)}`),
	success: () => `${name} is removed.`,
});

export const mapSource = withStatus((status) => ({
	title: 'Map a source', text: status.clusters.length ? 'Choose the node on which a camera writes its frames.' : 'A source needs a cluster to write to. Create one under Clusters first.',
	fields: [{ name: 'name', label: 'Source', pattern: '[A-Za-z0-9][A-Za-z0-9\\-_.:@]*', maxlength: 200, required: true }, { name: 'tag', label: 'Node tag', options: [...new Set(status.clusters.map((c) => c.node_tag))].sort() }],
	line: (v) => `framedb source map ${v.name || 'SOURCE'} --node-tag ${v.tag ?? 'TAG'} --groups`, confirm: 'Map the source',
	done: (v) => change('POST', `v1/sources/${path(v.name)}/mappings`, { node_tag: v.tag, metadata: { groups: true, ref_count: 1 } }),
	success: (v) => `${v.name} is mapped. Its picture shows with the first frame.`,
}));
export const unmapSource = (s) => runAction({
	title: `Unmap ${s.source_id}?`, text: `It can no longer write on the node tag ${s.node_tag}. Frames in memory stay until they are consumed.`,
	line: () => `framedb source unmap ${shell(s.source_id)} --node-tag ${s.node_tag}`, confirm: 'Unmap the source', danger: true,
	done: () => change('DELETE', `v1/sources/${path(s.source_id)}/mappings/${path(s.node_tag)}`),
	success: () => { location.hash = '#/sources'; return `${s.source_id} is unmapped.`; },
});

// firstSteps are the commands that take an empty deployment to its first picture.
export const firstSteps = (tag, withCluster) => [
	withCluster && `framedb cluster create cameras --node-tag ${tag}`,
	'framedb camera add camera-001 rtsp://192.0.2.7/main --fps 5',
].filter(Boolean);

// firstJob are the commands that take an empty deployment to its first results.
export const firstJob = [
	'framedb bucket link corpus/photos/ photos',
	`python -c 'import framedb; framedb.job("corpus/photos/", "shapes").run(lambda photo: {"shape": photo.numpy().shape})'`,
];
export const needsAdmin = (action) => h('p.hint', `${action} needs a token with the role admin.`);
