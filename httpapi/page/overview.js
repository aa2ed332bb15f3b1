// The overview: findings with their remedies, activity and resources.
import { command, empty, flat, h, icon, replaceIfChanged, table, screenReaderText } from './dom.js';
import { get, path, session } from './api.js';
import { poll, viewSignal } from './poll.js';
import { button } from './dialog.js';
import { firstJob, firstSteps, removeNode } from './actions.js';
import { jobTable } from './jobs.js';
import { allCameras, refreshAll, refreshWithStages, sourceAddress } from './live.js';
import { forEachLimited, Picture, showOnce } from './pictures.js';
import { briefNodes, readDrains } from './nodes.js';
import { clusterLink, memoryBar, phase, reason, section, storageBar } from './parts.js';
import { framePlots } from './plots.js';
import { traffic } from './traffic.js';
import { count, memory, number, sentence, sum, time } from './format.js';

const maxFindings = 12; // findings that are shown
const maxRows = 20; // of a table of instances

// The findings wait for agents and clusters that do not answer, so the status shows a missing leader sooner.
const noLeader = {
	grade: 'wrong', command: 'framedb raft status', remedy: 'Start the agents that are down.',
	what: 'there is no leader: nothing can be changed until most voters are alive and reach each other',
};
function withLeaderFirst(found, status) {
	if (!status || status.leader) return found;

	const reported = found?.find((f) => f.what === noLeader.what);
	return [reported ?? noLeader, ...(found ?? []).filter((f) => f !== reported)];
}

// A node that does not answer often causes the other findings.
function withNodesFirst(found) {
	const isCause = (f) => f.check === 'members' && !f.notice;
	return found?.toSorted((a, b) => isCause(b) - isCause(a));
}

export function overview() {
	const title = h('h1', { tabindex: -1 }, 'Overview');
	const figures = h('p.sum');
	const [findings, strip, rates, all] = [h('div'), h('nav.now', { 'aria-label': 'Newest pictures', hidden: true }), h('div', { hidden: true }), h('div')];
	const running = h('section.running');
	const storeRates = traffic();
	let status, activity, reported;
	let drains = [];
	const verdict = () => {
		const found = withLeaderFirst(withNodesFirst(reported), status);
		drawFindings(findings, found ?? []);
		const problems = found?.filter((f) => !(session.personal && f.notice)).length;
		if (!problems && status && !status.clusters.length && !status.storage.length) title.textContent = 'Nothing is stored yet';
		else if (problems != null) title.textContent = problems ? `${count(problems, 'problem')} to solve` : `${session.personal ? 'The agent' : 'All'} is well`;
	};

	const draw = () => {
		if (!status) return;
		verdict();
		storeRates.hidden = !status.clusters.length && !status.storage.length;
		rates.hidden = allCameras().every((s) => s.empty) && !activity?.rates.some((p) => p.frames > 0);
		const silent = new Set(reported?.filter((f) => f.check === 'members').map((f) => f.node));
		const parts = [status.clusters, status.storage, status.members, [...silent], drains, activity?.clusters, activity?.storage];
		replaceIfChanged(all, JSON.stringify(parts), () => (status.clusters.length + status.storage.length ? [tables(status, activity, drains, silent)] : [
			!session.personal && empty('Store a file', 'A bucket keeps objects on disk. Programs write and read them by its ID.', 'framedb bucket create archive', 'framedb object put archive/ FILE'),
			!session.personal && empty('Run a model on your files', 'Link a folder of pictures, such as photos, and run a job on it. The results show under Jobs.', ...firstJob),
			empty('Create a cluster, then send it a camera', 'Frames show under Sources as soon as the first one is written.', ...firstSteps(status.members[0]?.tags[0] ?? 'TAG', true)), nodes(status, drains)]));
		drawFigures(figures, status, activity);
	};
	poll(5000, async (signal) => {
		status = await get('v1/status', { signal });
		draw();
		drains = await readDrains(status, signal);
		draw();
	});
	poll(10000, async (signal) => {
		activity = await get('v1/activity', { signal });
		replaceIfChanged(rates, JSON.stringify(activity.rates), () => framePlots(activity.rates));
		draw();
	});
	poll(5000, async (signal) => {
		const { jobs } = await get('v1/jobs?running=true', { signal, timeout: 60000 });
		replaceIfChanged(running, JSON.stringify(jobs), () => jobs.length > 0 && [h('h2', 'Running jobs'), jobTable(jobs)]);
	});
	poll(8000, async (signal) => {
		reported = await get('v1/findings', { signal });
		verdict();
		draw();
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
	return [h('div.head', title, figures), findings, storeRates, strip, rates, running, all];
}

function drawFindings(el, found) {
	const list = found.slice(0, maxFindings);
	replaceIfChanged(el, JSON.stringify(list.map((f) => ({ ...f, age_ms: 0, what: '', remedy: '' }))), () => list.length > 0 && [
		h('ul.findings.panel', list.map((f) => finding(f, viewSignal()))),
		found.length > maxFindings && h('p.hint', `These are the worst ${maxFindings}. The others show when these are solved.`)]);
	for (const [i, li] of el.querySelectorAll('li').entries()) li.say(list[i]); // the text changes over time
}

function drawFigures(el, status, activity) {
	const sources = allCameras();
	const sending = sources.filter((s) => !s.empty && !s.silent && !s.ended).length;
	const used = (uses) => `${uses.some((u) => u.unreachable) ? 'at least ' : ''}${memory(sum(uses, (u) => (u.unreachable ? 0 : u.used_bytes)))}`;
	el.replaceChildren(...flat([
		sources.length > 0 && [`${number(sending)} of ${number(sources.length)}`, 'sources send'],
		!session.personal && [`${status.members.filter((m) => m.alive).length} of ${status.members.length}`, 'nodes answer'],
		activity?.storage.length > 0 && [used(activity.storage), 'on disk'],
		activity?.clusters.length > 0 && [used(activity.clusters), 'in memory'],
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
	if (f.cluster) return h('a.button', { href: `#/clusters/${path(f.cluster)}` }, 'See the cluster');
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

// The findings know of a silent node some seconds before the status does.
function currentStatus(stored, silent) {
	const isStale = stored.phase === 'ready' && silent.has(stored.owner);
	return isStale ? { ...stored, phase: 'unknown', reason: `node ${stored.owner} does not answer` } : stored;
}

function tables(status, activity, drains, silent) {
	const current = (item) => currentStatus(item.status, silent);
	const stateOf = (item) => [phase(current(item), item.copies), current(item).phase === 'unknown' && reason(current(item))];
	const usage = new Map(activity?.clusters.map((c) => [c.cluster, c]));
	const clusterRow = (c) => [clusterLink(c.name), stateOf(c), memoryBar(usage.get(c.name), c.max_memory), c.status.owner ?? 'none'];
	const storageRow = (s) => [[h('a', { href: `#/objects/${s.framedb_id}` }, s.framedb_id), s.links && h('small.reason', count(s.links.length, 'linked folder'))], stateOf(s),
		storageBar(s, activity?.storage?.find((u) => u.framedb_id === s.framedb_id)), s.status.owner ?? 'none'];
	const listed = (title, items) => {
		const isReady = (item) => current(item).phase === 'ready' && !item.members?.some((m) => !m.complete);
		const rows = items.toSorted((a, b) => isReady(a) - isReady(b)).slice(0, maxRows).map((item) => (item.framedb_id ? storageRow(item) : clusterRow(item)));
		return rows.length > 0 && section(title, h('div.panel', table(title, [['Name'], ['State'], ['Used', 'wide'], ['Owner', 'extra']], rows)),
			items.length > maxRows && h('p.hint', h('a', { href: '#/instances' }, `See the other ${number(items.length - maxRows)}`)));
	};

	return h('div.halves',
		h('div.stack', listed('Buckets', status.storage.filter((s) => s.bodies)),
			listed('Clusters and storage', [...status.clusters, ...status.storage.filter((s) => !s.bodies)])),
		nodes(status, drains));
}

const nodes = (status, drains) => !session.personal && section('Nodes', h('div.panel', briefNodes(status, drains)));
