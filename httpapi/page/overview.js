// The overview: findings with their remedies, activity and resources.
import { chart, command, empty, flat, h, icon, state, replaceIfChanged, table, screenReaderText } from './dom.js';
import { get, path, session } from './api.js';
import { poll } from './poll.js';
import { button } from './dialog.js';
import { drainNode, firstJob, firstSteps, removeNode } from './actions.js';
import { jobTable } from './jobs.js';
import { allCameras, refreshAll, refreshWithStages, sourceAddress } from './live.js';
import { forEachLimited, Picture, showOnce } from './pictures.js';
import { plots } from './plots.js';
import { count, memory, number, quantity, sentence, sum, time } from './format.js';

const maxFindings = 12; // findings that are shown

export function overview() {
	const title = h('h1', { tabindex: -1 }, 'Overview');
	const figures = h('p.sum');
	const [findings, strip, rates, all] = [h('div'), h('nav.now', { 'aria-label': 'Newest pictures', hidden: true }), h('div'), h('div')];
	const running = h('section.running');
	let status, activity, problems;
	let drained = []; // names of nodes
	const verdict = () => {
		if (!problems && status && !status.clusters.length && !status.storage.length) title.textContent = 'Nothing is stored yet';
		else if (problems != null) title.textContent = problems ? `${count(problems, 'problem')} to solve` : `${session.personal ? 'The agent' : 'All'} is well`;
	};

	const draw = () => {
		if (!status) return;
		verdict();
		rates.hidden = !status.clusters.length;
		const parts = [status.clusters, status.storage, status.members, drained, activity?.clusters, activity?.storage];
		replaceIfChanged(all, JSON.stringify(parts), () => (status.clusters.length + status.storage.length ? [tables(status, activity, drained)] : [
			!session.personal && empty('Run a model on your files', 'Link a folder of pictures, such as photos, and run a job on it. The results show under Jobs.', ...firstJob),
			empty('Create a cluster, then send it a camera', 'Frames show under Sources as soon as the first one is written.', ...firstSteps(status.members[0]?.tags[0] ?? 'TAG', true)), nodes(status, drained)]));
		drawFigures(figures, status, activity);
	};
	poll(5000, async (signal) => {
		status = await get('v1/status', { signal });
		draw();
		drained = await drainedNodes(status, signal);
		draw();
	});
	poll(10000, async (signal) => {
		activity = await get('v1/activity', { signal });
		replaceIfChanged(rates, JSON.stringify(activity.rates), () => plots(activity.rates));
		draw();
	});
	poll(5000, async (signal) => {
		const { jobs } = await get('v1/jobs?running=true', { signal, timeout: 60000 });
		replaceIfChanged(running, JSON.stringify(jobs), () => jobs.length > 0 && [h('h2', 'Running jobs'), jobTable(jobs)]);
	});
	poll(8000, async (signal) => {
		const found = await get('v1/findings', { signal });
		const list = found.slice(0, maxFindings);
		problems = found.filter((f) => !(session.personal && f.notice)).length;
		verdict();
		replaceIfChanged(findings, JSON.stringify(list.map((f) => ({ ...f, age_ms: 0, what: '', remedy: '' }))), () => list.length > 0 && [
			h('ul.findings.panel', list.map((f) => finding(f, signal))),
			found.length > maxFindings && h('p.hint', `These are the worst ${maxFindings}. The others show when these are solved.`)]);
		for (const [i, li] of findings.querySelectorAll('li').entries()) li.say(list[i]); // the text changes over time
	});
	poll(10000, async (signal) => {
		await refreshAll(signal);
		const list = allCameras().filter((s) => !s.empty).slice(0, 8);
		await refreshWithStages(list, signal);
		strip.hidden = !list.length;
		replaceIfChanged(strip, list.map((s) => [s.source_id, s.node_tag, s.silent]).join(' '), () => list.map(newest));
		draw();
		await forEachLimited(strip.children, (a) => a.show(signal));
	});
	return [h('div.head', title, figures), findings, strip, rates, running, all];
}

// drainedNodes returns the nodes whose drain is complete. Without an answer, a drain counts as going on.
async function drainedNodes(status, signal) {
	const draining = status.leader ? status.members.filter((m) => m.draining) : [];
	const answers = await Promise.allSettled(draining.map((m) => get(`v1/nodes/${path(m.name)}/drain`, { signal })));
	return draining.filter((_, i) => answers[i].value?.drained).map((m) => m.name);
}

function drawFigures(el, status, activity) {
	const sources = allCameras();
	const sending = sources.filter((s) => !s.empty && !s.silent && !s.ended).length;
	const used = activity && sum(activity.clusters, (c) => c.used_bytes);
	el.replaceChildren(...flat([
		sources.length > 0 && [`${number(sending)} of ${number(sources.length)}`, 'sources send'],
		!session.personal && [`${status.members.filter((m) => m.alive).length} of ${status.members.length}`, 'nodes answer'],
		activity?.clusters.length > 0 && [memory(used), 'used'],
	].filter(Boolean).map(([figure, what]) => h('span', h('b', figure), ` ${what}`))));
}

function newest(s) {
	const img = h('img', { alt: '', width: 160, height: 90, hidden: true });
	const picture = new Picture(img);
	const a = h('a', { href: sourceAddress(s.source_id, s.node_tag), title: s.source_id, class: s.silent && 'silent' }, h('span.frame', img), h('small', s.source_id));
	a.show = (signal) => picture.show(s.annotated.source_id, { width: 240, tag: s.node_tag, signal });
	return a;
}

function finding(f, signal) {
	const [what, remedy, age] = [h('h2'), h('p'), h('b')];
	const li = h('li', { class: `finding ${f.grade}` }, findingFigure(f, age, signal),
		h('div.what', icon(f.grade), screenReaderText(`${f.grade}: `), what, remedy),
		f.command ? command(f.command) : h('span'), remedyButton(f));
	li.say = (now) => {
		what.textContent = sentence(now.what);
		remedy.textContent = now.remedy;
		age.textContent = time((now.age_ms ?? 0) / 1000);
	};
	return li;
}

function remedyButton(f) {
	if (f.source_id) return h('a.button', { href: sourceAddress(f.source_id) }, f.group ? 'See the group' : 'Last frames');
	if (f.sources) return h('a.button', { href: '#/sources' }, 'See the sources');
	if (f.cluster) return h('a.button', { href: '#/clusters' }, 'See the cluster');
	return f.node && f.command?.startsWith('framedb node remove ') ? button('Remove the node', () => removeNode(f.node), { needs: 'admin' }) : h('span');
}

// proof is a picture or a figure beside a finding.
function findingFigure(f, age, signal) {
	if (f.source_id && !f.group) {
		const img = h('img.proof', { alt: `Last picture of ${f.source_id}`, width: 112, height: 63, hidden: true });
		queueMicrotask(() => showOnce(img, f.source_id, { width: 224, signal })); // once it is on the page
		return h('span.frame', img);
	}
	return h('div.proof', f.age_ms ? [age, f.group ? 'behind' : 'silent'] : icon(f.grade));
}

export const phase = (item) => (item.phase === 'ready' ? state('ok', 'ready') : state(item.phase === 'degraded' ? 'wrong' : 'warning', item.phase));

export function memoryBar(usage, limit) {
	const bound = usage?.limit_bytes || limit;
	if (!usage || usage.unreachable) return h('span.memory', 'unknown');
	const part = bound ? usage.used_bytes / bound : 0;
	return h('div', { class: `memory ${part >= 0.9 ? 'wrong' : 'fine'}` },
		h('span', part >= 0.9 && icon('wrong'), bound ? `${memory(usage.used_bytes)} of ${memory(bound)}` : `${memory(usage.used_bytes)}, no limit`),
		chart('', '0 0 100 4', h('rect.whole', { width: 100, height: 4 }), h('rect.part', { width: Math.min(100, part * 100), height: 4 })));
}

// A bucket has a size of its own, or none. The size of an external database is not known.
function storageBar(s, usage) {
	if (s.bodies) return memoryBar(usage, s.bodies.size && quantity(s.bodies.size));
	return s.external && usage && !usage.unreachable ? h('span.memory', `${memory(usage.used_bytes)}, external`) : memoryBar(usage, quantity(s.storage_size));
}

function tables(status, activity, drained) {
	const usage = new Map(activity?.clusters.map((c) => [c.cluster, c]));
	const clusterRow = (c) => [h('a', { href: '#/clusters' }, c.name), phase(c.status), memoryBar(usage.get(c.name), c.max_memory), c.status.owner ?? 'none'];
	const storageRow = (s) => [[h('a', { href: `#/objects/${s.framedb_id}` }, s.framedb_id), s.links && h('small.reason', count(s.links.length, 'linked folder'))], phase(s.status),
		storageBar(s, activity?.storage?.find((u) => u.framedb_id === s.framedb_id)), s.status.owner ?? 'none'];
	const section = (title, rows) => rows.length > 0 && h('section', h('h2', title),
		h('div.panel', table(title, [['Name'], ['State'], ['Used', 'wide'], ['Owner', 'extra']], rows)));

	return h('div.halves',
		h('div.stack', section('Buckets', status.storage.filter((s) => s.bodies).map(storageRow)),
			section('Clusters and storage', [...status.clusters.map(clusterRow), ...status.storage.filter((s) => !s.bodies).map(storageRow)])),
		nodes(status, drained));
}

function nodeState(m, drained) {
	if (m.draining && drained.includes(m.name)) return state('ok', m.alive ? 'drained' : 'off');
	if (!m.alive) return state('warning', 'does not answer');
	if (m.draining) return state('ok', 'draining');
	return state('ok', m.leader ? 'alive, leader' : 'alive');
}

function nodeMarks(m) {
	const marks = [m.ephemeral && 'ephemeral', m.deleted ? 'deleted' : m.cordoned && 'cordoned'].filter(Boolean);
	return marks.length > 0 && h('small.reason', marks.join(', '));
}

const nodes = (status, drained) => !session.personal && h('section', h('h2', 'Nodes'), h('div.panel', table('Nodes', [['Name'], ['State'], ['Tags'], ['', 'acts']], status.members.map((m) => [
	m.name, [nodeState(m, drained), nodeMarks(m)], h('span.names', m.tags.join(', ')),
	m.alive ? button(m.draining ? 'End the drain' : 'Drain', () => drainNode(m, m.draining), { kind: 'quiet', needs: 'admin', label: `${m.draining ? 'End the drain of' : 'Drain'} ${m.name}` })
		: button('Remove', () => removeNode(m.name), { kind: 'quiet', needs: 'admin', label: `Remove ${m.name}` })]))));
