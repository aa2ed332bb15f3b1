// All IDs by which a program can write and read, and the view of one ID.
import { get, hasRole, instancesOfToken, isNarrow, path, session } from './api.js';
import { addCopies, createBucket, needsAdmin, removeBucket, resizeBucket } from './actions.js';
import { onQuery, query, setQuery } from './address.js';
import { button } from './dialog.js';
import { empty, facts, h, head, replaceIfChanged, table } from './dom.js';
import { byName, count, number, time } from './format.js';
import { clusterLink, crumb, health, instanceLink, phase, reason, section, stableURL, storageBar } from './parts.js';
import { poll, viewSignal } from './poll.js';
import { snippets } from './snippets.js';

const maxRows = 500;

// readInstances returns clusters, their members and persistent instances in one form.
async function readInstances(signal) {
	const routes = ['clusters', 'storage', 'instances'];
	const [clusters, storage, resolved] = await Promise.all(routes.map((route) => get(`v1/${route}`, { signal })));
	const members = resolved.filter((i) => i.kind === 'memory');
	const nodeOf = new Map(members.map((m) => [m.framedb_id, m.node]));

	return [
		...clusters.map((c) => ({ ...c.status, id: c.name, kind: 'cluster', node: nodeOf.get(c.status.master), url: stableURL(c), cluster: c.name })),
		...members.map((m) => ({ ...m, id: m.framedb_id, kind: `Redis ${m.role === 'unknown' ? 'member' : m.role}` })),
		...storage.map((s) => ({ ...s.status, id: s.framedb_id, kind: s.bodies ? 'bucket' : 'database', node: s.bodies?.node ?? s.status.node, storage: s })),
	].sort((a, b) => byName(a.id, b.id));
}

const stateOf = (i) => [i.phase ? phase(i, i.storage?.copies) : health(i), reason(i)];

export function instances() {
	if (isNarrow()) return instancesOfNarrowToken();

	const [body, total] = [h('div', h('p.none', 'Reading the instances …')), h('small')];
	const filter = h('input', { id: 'filter', name: 'filter', type: 'search', placeholder: 'ID, kind, node or state', 'aria-label': 'Filter the instances',
		oninput: () => setQuery({ filter: filter.value || undefined }, { replace: true }) });

	let all;
	const draw = () => {
		const { filter: text = '', owner } = query();
		if (filter.value !== text) filter.value = text;
		if (!all) return;

		const found = all.filter((i) => matches(i, text) && (!owner || i.owner === owner));
		total.textContent = `${number(found.length)} of ${count(all.length, 'ID')}${owner ? `, owned by ${owner}` : ''}`;
		replaceIfChanged(body, JSON.stringify([found, all.length]), () => (all.length ? list(found)
			: empty('There is no instance', 'A bucket keeps objects on disk, and a cluster keeps them in memory.', 'framedb bucket create archive')));
	};
	onQuery(draw, viewSignal());
	poll(3000, async (signal) => {
		all = await readInstances(signal);
		draw();
	});
	return [head('Instances', total, h('div.tools', filter), button('Create a bucket', createBucket, { needs: 'admin' })), body];
}

function matches(i, text) {
	const described = [i.id, i.kind, i.node, i.phase ?? i.health].join(' ').toLowerCase();
	return text.toLowerCase().split(' ').every((word) => described.includes(word));
}

function list(found) {
	if (!found.length) return h('p.none', 'No instance matches.');

	const row = (i) => [i.kind === 'cluster' ? clusterLink(i.id) : instanceLink(i.id), stateOf(i), i.kind, i.node, i.url];
	return [
		h('p.hint', 'Click an ID to get lines for curl, Python and Go.', found.length > maxRows && ` These are the first ${maxRows}: use the filter to find others.`),
		h('div.panel.labelled', table('Instances', [['ID'], ['State'], ['Kind'], ['Node'], ['URL', 'url']], found.slice(0, maxRows).map(row))),
	];
}

function instancesOfNarrowToken() {
	const body = h('div.panel', h('p.none', 'Reading the instances …'));
	poll(5000, async () => {
		const ids = await instancesOfToken();
		replaceIfChanged(body, ids.join(), () => table('Instances', [['ID']], ids.map((id) => [instanceLink(id)])));
	});
	return [head('Instances'), h('p.hint', `Your token allows ${session.instances.join(', ')}.`), body];
}

export function instance(id) {
	const browse = h('a.button', { href: `#/objects/${path(id)}` }, 'Browse objects');
	const [tools, body, about] = [h('div.tools', browse), h('div'), h('div.panel.pad')];
	const heading = [crumb('#/instances', 'Instances'), head(id, tools)];
	if (isNarrow()) return [heading, snippets(id)];

	let usage;
	poll(3000, async (signal) => {
		const i = (await readInstances(signal)).find((other) => other.id === id);
		tools.hidden = !i;
		replaceIfChanged(body, i?.kind ?? '', () => (i ? [
			i.kind === 'bucket' && !hasRole('admin') && needsAdmin('Changing a bucket'), h('div.halves', snippets(id), section('Details', about)),
		] : empty('There is no such instance', 'It may have been removed.')));
		if (!i) return;

		const drawDetails = () => replaceIfChanged(about, JSON.stringify([i, usage]), () => details(i, usage));
		replaceIfChanged(tools, JSON.stringify(i), () => [browse, i.kind === 'bucket' && bucketButtons(i.storage)]);
		drawDetails();
		usage = i.storage && await readUsage(i, signal);
		drawDetails();
	});
	return [heading, body];
}

async function readUsage({ id, kind }, signal) {
	if (kind !== 'bucket') return (await get('v1/activity', { signal })).storage.find((use) => use.framedb_id === id);

	const [{ bytes, unreachable }] = await get(`v1/buckets/${path(id)}`, { signal });
	return { used_bytes: bytes, unreachable };
}

const hasOneCopy = (s) => Boolean(s.bodies?.node) && !(s.copies > 1);

const bucketButtons = (bucket) => [
	hasOneCopy(bucket) && !bucket.external && !bucket.bodies.set && button('Add copies', () => addCopies(bucket), { needs: 'admin' }),
	button('Resize', () => resizeBucket(bucket), { needs: 'admin' }),
	button('Remove', () => removeBucket(bucket), { needs: 'admin', kind: 'danger' }),
];

const copyOf = (m) => h('div', `${m.node}${m.active ? ' (active)' : ''}: ${m.complete ? 'complete' : m.reason}`);
const copies = (s) => [`${s.status.phase === 'unknown' ? '?' : s.status.complete_copies ?? 0}/${s.copies}`, s.members.map(copyOf)];

const details = (i, usage) => facts([
	['Kind', i.kind],
	['State', stateOf(i)],
	i.cluster && ['Cluster', clusterLink(i.cluster)],
	i.node && ['Node', i.node],
	i.engine && ['Engine', i.engine],
	i.storage?.members && ['Copies', copies(i.storage)],
	i.storage && hasOneCopy(i.storage) && ['Copies', '1'],
	i.storage?.bodies?.expire && ['Expire', i.storage.bodies.expire.map((r) => h('div', `${r.folder} after ${time(r.age_ms / 1000)}`))],
	i.url && ['URL', i.url],
	i.storage && ['Used', storageBar(i.storage, usage)],
].filter(Boolean));
