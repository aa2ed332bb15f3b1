// The nodes: their agents, their part in Raft, and what each one owns.
import { get, path } from './api.js';
import { drainNode, removeNode } from './actions.js';
import { button } from './dialog.js';
import { h, head, replaceIfChanged, state, table } from './dom.js';
import { clusterLink, instanceLink } from './parts.js';
import { poll } from './poll.js';

const maxOwned = 6; // names that a row shows

export function nodes() {
	const body = h('div', h('p.none', 'Reading the nodes …'));
	const columns = [['Name'], ['State'], ['Address'], ['Version'], ['Raft'], ['Tags'], ['Owns', 'most'], ['', 'acts']];

	poll(3000, async (signal) => {
		const status = await get('v1/status', { signal });
		const drained = await drainedNodes(status, signal);
		const row = (m) => [m.name, nodeState(m, drained), m.address, m.version || 'unknown', vote(m), m.tags.join(', '), owned(m, status), nodeButton(m)];
		replaceIfChanged(body, JSON.stringify([status.members, status.clusters, status.storage, drained]), () => [
			!status.leader && h('p.hint', state('wrong', 'There is no leader, so nothing can be changed.')),
			h('div.panel.labelled', table('Nodes', columns, status.members.map(row))),
		]);
	});
	return [head('Nodes'), body];
}

// briefNodes is the overview's table.
export const briefNodes = (status, drained) => table('Nodes', [['Name'], ['State'], ['Tags'], ['', 'acts']],
	status.members.map((m) => [h('a', { href: '#/nodes' }, m.name), nodeState(m, drained), h('span.names', m.tags.join(', ')), nodeButton(m)]));

// drainedNodes returns the nodes whose drain is complete. Without an answer, a drain counts as going on.
export async function drainedNodes(status, signal) {
	const draining = status.leader ? status.members.filter((m) => m.draining) : [];
	const answers = await Promise.allSettled(draining.map((m) => get(`v1/nodes/${path(m.name)}/drain`, { signal })));
	return draining.filter((_, i) => answers[i].value?.drained).map((m) => m.name);
}

function vote(m) {
	if (m.leader) return h('b', 'leader');
	return m.voter ? 'voter' : 'no vote';
}

function owned(m, status) {
	const isOwned = (item) => item.status.owner === m.name;
	const links = [...status.clusters.filter(isOwned).map((c) => clusterLink(c.name)), ...status.storage.filter(isOwned).map((s) => instanceLink(s.framedb_id))];
	if (!links.length) return 'nothing';

	const more = links.length - maxOwned;
	return h('span.list', links.slice(0, maxOwned), more > 0 && h('a', { href: `#/instances?${new URLSearchParams({ owner: m.name })}` }, `and ${more} more`));
}

function liveness(m, drained) {
	if (m.draining && drained.includes(m.name)) return state('ok', m.alive ? 'drained' : 'off');
	if (!m.alive) return state('warning', 'does not answer');
	if (m.draining) return state('ok', 'draining');
	return state('ok', m.leader ? 'alive, leader' : 'alive');
}

function nodeState(m, drained) {
	const marks = [m.ephemeral && 'ephemeral', m.deleted ? 'deleted' : m.cordoned && 'cordoned'].filter(Boolean);
	return [liveness(m, drained), marks.length > 0 && h('small.reason', marks.join(', '))];
}

function nodeButton(m) {
	const options = (verb) => ({ kind: 'quiet', needs: 'admin', label: `${verb} ${m.name}` });
	if (!m.alive) return button('Remove', () => removeNode(m.name), options('Remove'));
	if (m.draining) return button('End the drain', () => drainNode(m, true), options('End the drain of'));
	return button('Drain', () => drainNode(m), options('Drain'));
}
