// The cluster view and its actions.
import { empty, h, head, replaceIfChanged, table } from './dom.js';
import { get, hasRole } from './api.js';
import { poll } from './poll.js';
import { button } from './dialog.js';
import { createCluster, limitCluster, needsAdmin, removeCluster, scaleCluster } from './actions.js';
import { clusterLink, memoryBar, phase } from './parts.js';
import { refreshAll, allSources } from './live.js';

export function clusters() {
	const body = h('div', h('p.none', 'Reading the clusters …'));
	const make = button('Create a cluster', createCluster, { kind: 'main', needs: 'admin' });
	poll(3000, async (signal) => {
		const [status, instances, activity] = await Promise.all([get('v1/status', { signal }), get('v1/instances', { signal }), get('v1/activity', { signal }), refreshAll(signal)]);
		const sourcesByCluster = Map.groupBy(allSources(), (s) => s.cluster);
		const usage = new Map(activity.clusters.map((c) => [c.cluster, c]));
		const members = Map.groupBy(instances, (i) => i.cluster);
		const names = Object.fromEntries([...sourcesByCluster].map(([c, list]) => [c, list.length]));
		replaceIfChanged(body, JSON.stringify([status.clusters, instances, activity.clusters, names]), () => (status.clusters.length ? [
			h('div.panel', table('Clusters', [['Name'], ['State'], ['Members'], ['Memory', 'wide'], ['Sources', 'extra'], ['Owner', 'extra'], ['', 'acts']],
				status.clusters.map((c) => row(c, members.get(c.name) ?? [], usage.get(c.name), sourcesByCluster.get(c.name) ?? [])))),
			h('p.hint', ['master', 'replica'].map((is) => h('span.members', h('i', { class: is }), is))),
		] : empty('There is no cluster', 'A cluster is Redis in the memory of nodes that carry one tag, with its replicas.', `framedb cluster create cameras --node-tag ${status.members[0]?.tags[0] ?? 'TAG'}`)));
	});
	return [head('Clusters', make), !hasRole('admin') && needsAdmin('Changing a cluster'), body];
}

function row(c, members, usage, sources) {
	return [
		clusterLink(c.name), h('span', phase(c.status), c.status.reason && h('small.reason', c.status.reason)),
		h('span.members', Array.from({ length: c.replicas }, (_, i) => h('i', { class: ['healthy', 'syncing'].includes(members[i]?.health) ? members[i].role : 'awaited', title: members[i] ? `${members[i].framedb_id}, ${members[i].role}, ${members[i].health}` : 'starts' })), `${c.status.phase === 'unknown' ? '?' : c.status.ready_members} of ${c.replicas}`),
		memoryBar(usage, c.max_memory), h('span.names', { title: sources.slice(0, 50).map((s) => s.source_id).join(', ') }, sources.slice(0, 20).map((s) => s.source_id).join(', ') || 'none'),
		h('span.owner', c.status.owner ?? 'none', h('small', ` ${c.node_tag}`)),
		[button('Scale', () => scaleCluster(c), { needs: 'admin', label: `Scale ${c.name}` }), button('Memory', () => limitCluster(c), { kind: 'quiet', needs: 'admin', label: `Change the memory of ${c.name}` }),
			button('Remove', () => removeCluster(c, sources.length), { kind: 'quiet danger', needs: 'admin', label: `Remove ${c.name}` })],
	];
}
