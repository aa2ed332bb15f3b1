// The nodes: their agents, their part in Raft, and what each one owns.
import { get, path } from './api.js';
import { drainNode, removeNode } from './actions.js';
import { button } from './dialog.js';
import { command, h, head, replaceIfChanged, state, table } from './dom.js';
import { bytes } from './format.js';
import { clusterLink, instanceLink, section } from './parts.js';
import { poll } from './poll.js';

const maxOwned = 6; // names that a row shows
const maxHolds = 100; // rows of one drain

export function nodes() {
	const body = h('div.stack', h('p.none', 'Reading the nodes …'));
	const columns = [['Name'], ['State'], ['Address'], ['Version'], ['Raft'], ['Tags'], ['Free disk'], ['Owns', 'most'], ['', 'acts']];

	poll(3000, async (signal) => {
		const status = await get('v1/status', { signal });
		const drains = await readDrains(status, signal);
		const row = (m) => [m.name, nodeState(m, drains), m.address, m.version || 'unknown', vote(m), m.tags.join(', '), m.disk_free ? bytes(m.disk_free) : 'unknown', owned(m, status), nodeButton(m)];
		replaceIfChanged(body, JSON.stringify([status.members, status.clusters, status.storage, drains]), () => [
			!status.leader && h('p.hint', state('wrong', 'There is no leader, so nothing can be changed.')),
			h('div.panel.labelled', table('Nodes', columns, status.members.map(row))),
			drains.filter((d) => !d.drained).map(holds),
		]);
	});
	return [head('Nodes'), body];
}

// briefNodes is the overview's table.
export const briefNodes = (status, drains) => table('Nodes', [['Name'], ['State'], ['Tags'], ['', 'acts']], status.members.map((m) => {
	const isHeld = drains.some((d) => d.node === m.name && !d.drained);
	const more = isHeld && h('small.reason', h('a', { href: '#/nodes', 'aria-label': `See what holds ${m.name}` }, 'See what holds it'));
	return [h('a', { href: '#/nodes' }, m.name), [nodeState(m, drains), more], h('span.names', m.tags.join(', ')), nodeButton(m)];
}));

// readDrains returns the status of each drain, with its node. Without an answer, a drain counts as going on.
export async function readDrains(status, signal) {
	const draining = status.leader ? status.members.filter((m) => m.draining) : [];
	const answers = await Promise.allSettled(draining.map(async (m) => ({ node: m.name, ...await get(`v1/nodes/${path(m.name)}/drain`, { signal }) })));
	return answers.map((answer) => answer.value).filter(Boolean);
}

// holds lists what a drain waits for, and what it does not move.
function holds({ node, pending, staying, handover }) {
	const row = (verdict) => (item) => [item.source_id ?? item.cluster ?? item.framedb_id ?? node, verdict, item.reason, item.command && command(item.command)];
	const rows = [...(handover ? [{ reason: `it has ${handover}` }] : []), ...pending].map(row('is awaited')).concat(staying.map(row('stays')));
	const title = `What holds ${node}`;

	return section(title, h('div.panel.labelled', table(title, [['Name'], ['State'], ['Reason'], ['To move it']], rows.slice(0, maxHolds))),
		rows.length > maxHolds && h('p.hint', `These are the first ${maxHolds} of ${rows.length}.`),
		staying.some((item) => item.framedb_id) && h('p.hint', 'Move data only to retire the node. For a maintenance, leave it there: what has one copy is unavailable while the node is off.'));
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

function liveness(m, drain) {
	if (m.draining && drain?.drained) return state('ok', m.alive ? 'drained' : 'off');
	if (!m.alive) return state('warning', 'does not answer');
	if (!m.draining) return state('ok', m.leader ? 'alive, leader' : 'alive');
	if (!drain || drain.handover || drain.pending.length) return state('warning', 'draining');

	return state('warning', drain.staying.every((item) => item.framedb_id) ? 'drained, except for its data' : 'still in use');
}

function nodeState(m, drains) {
	const marks = [m.ephemeral && 'ephemeral', m.deleted ? 'deleted' : m.cordoned && 'cordoned'].filter(Boolean);
	return [liveness(m, drains.find((d) => d.node === m.name)), marks.length > 0 && h('small.reason', marks.join(', '))];
}

function nodeButton(m) {
	const options = (verb) => ({ kind: 'quiet', needs: 'admin', label: `${verb} ${m.name}` });
	if (!m.alive) return button('Remove', () => removeNode(m.name), options('Remove'));
	if (m.draining) return button('End the drain', () => drainNode(m, true), options('End the drain of'));
	return button('Drain', () => drainNode(m), options('Drain'));
}
