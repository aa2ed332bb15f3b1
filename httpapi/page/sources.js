// The wall: the newest picture of each camera, with the boxes of its last stage. Only visible tiles are fetched.
import { chart, empty, h, head, icon } from './dom.js';
import { Failure, get, isNarrow } from './api.js';
import { poll, pollAtRate } from './poll.js';
import { button } from './dialog.js';
import { firstSteps, mapSource } from './actions.js';
import { addCamera } from './cameras.js';
import { inputLines, inputProblem, refreshInputs } from './inputs.js';
import { agentTime, allCameras, groupsBySource, isLagging, refreshAll, refreshWithStages, sourceAddress, sourcesBehind } from './live.js';
import { forEachLimited, Picture } from './pictures.js';
import { bytes, number, rate, time } from './format.js';

const wallRate = 30; // pictures a second that the visible tiles share; each gets at least one
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
export const motion = { playing: !reducedMotion.matches };
let groups = new Map(); // by source
export const groupsOf = (s) => (groups.get(s.source_id) ?? []).filter((g) => g.cluster === s.cluster);
export const refreshGroups = async (ids, signal) => { groups = await groupsBySource(ids, signal); };

export function sources() {
	const wall = h('div.wall');
	const noMatch = h('p.none', { hidden: true });
	const tiles = new Map(); // by mapping
	const inView = new Set();
	const watcher = new IntersectionObserver((seen) => { for (const e of seen) inView[e.isIntersecting ? 'add' : 'delete'](e.target.tile); }, { rootMargin: '80px' });
	let isBehind = () => false;
	const kinds = { All: () => true, Silent: (s) => s.silent, Behind: (s) => isBehind(s) };
	const numbers = {};
	let kind = 'All';
	const search = h('input', { type: 'search', id: 'filter', placeholder: 'Filter by name', 'aria-label': 'Filter by name', autocomplete: 'off', spellcheck: 'false', oninput: applyFilter });

	// sort puts silent and troubled sources first, then those with a lagging group. Tiles stay in place if nothing changed.
	let order = [];
	function sort(list) {
		const rank = (s) => (s.silent || inputProblem(s.source_id) ? 0 : isBehind(s) ? 1 : s.empty ? 3 : 2);
		const sorted = list.toSorted((a, b) => rank(a) - rank(b));
		if (sorted.length === order.length && sorted.every((s, i) => s === order[i])) return;
		order = sorted;
		const removed = new Set(tiles.keys());
		for (const s of sorted) {
			if (!tiles.has(s)) { tiles.set(s, tile(s)); watcher.observe(tiles.get(s).el); }
			removed.delete(s);
		}
		for (const s of removed) { const t = tiles.get(s); watcher.unobserve(t.el); inView.delete(t); tiles.delete(s); }
		const focused = document.activeElement;
		wall.replaceChildren(...sorted.map((s) => tiles.get(s).el));
		if (wall.contains(focused)) focused.focus({ preventScroll: true });
	}
	function applyFilter() {
		const wanted = search.value.trim().toLowerCase();
		let visible = 0;
		for (const t of tiles.values()) { t.el.hidden = !(kinds[kind](t.s) && t.s.source_id.toLowerCase().includes(wanted)); visible += !t.el.hidden; }
		for (const k in kinds) numbers[k].textContent = number(order.filter(kinds[k]).length);
		noMatch.hidden = visible > 0;
		noMatch.textContent = wanted ? `No source has “${search.value.trim()}” in its name.` : kind === 'Silent' ? 'Every camera sends.' : 'Every group keeps up.';
	}
	const body = h('div', h('p.none', 'Reading the sources …'));
	poll(10000, async (signal) => {
		const [status] = await Promise.all([!isNarrow() && get('v1/status', { signal }), refreshAll(signal)]);
		const list = allCameras();
		sort(list);
		applyFilter();
		if (list.length) { if (!wall.isConnected) body.replaceChildren(wall, noMatch); }
		else if (isNarrow()) body.replaceChildren(empty('No source is mapped for this token', 'Its sources show here as soon as they are mapped.'));
		else body.replaceChildren(empty('No camera is mapped', 'Say where one writes, then send its frames.', ...firstSteps(status.members[0]?.tags[0] ?? 'TAG', !status.clusters.length)));
	});
	poll(5000, async (signal) => { isBehind = await sourcesBehind(signal); sort(allCameras()); applyFilter(); });
	if (!isNarrow()) poll(5000, async (signal) => { await refreshInputs(signal); sort(allCameras()); applyFilter(); });
	// The groups of the visible tiles are refreshed when another tile appears, and every five seconds.
	let asked = { ids: new Set(), at: 0 };
	poll(500, async (signal) => {
		const shown = [...inView].filter((t) => !t.el.hidden);
		const ids = new Set(shown.map((t) => t.s.source_id));
		if (Date.now() - asked.at < 5000 && [...ids].every((id) => asked.ids.has(id))) return;

		await refreshGroups([...ids], signal);
		asked = { ids, at: Date.now() };
		for (const t of shown) t.draw();
	});
	// A tile is refreshed when it becomes visible, and then once a second.
	poll(200, async (signal) => {
		const now = Date.now();
		const due = [...inView].filter((t) => !t.el.hidden && now - t.asked >= 1000).slice(0, 50);
		if (!due.length) return;
		for (const t of due) t.asked = now;
		await refreshWithStages(due.map((t) => t.s), signal);
		for (const t of due) t.draw();
		await forEachLimited(due.filter((t) => !isFast(t) && (motion.playing || !t.picture.frame)), (t) => inView.has(t) && t.show(signal));
	});
	// While few tiles are visible, those of cameras that send follow their rates.
	const rateOf = (t) => Math.min(t.s.annotated.pictureRate, wallRate / inView.size);
	const isFast = (t) => motion.playing && t.picture.frame && rateOf(t) > 1;
	const fastTiles = () => [...inView].filter(isFast);
	pollAtRate(() => Math.max(1, ...fastTiles().map(rateOf)), (signal) => forEachLimited(fastTiles(), (t) => t.show(signal, true)));
	const pause = button('', () => { motion.playing = !motion.playing; label(); }, { kind: 'quiet' });
	const label = () => pause.replaceChildren(icon(motion.playing ? 'pause' : 'play'), motion.playing ? 'Pause' : 'Play');
	label();
	return [
		head('Sources', h('div.tools', search,
			h('fieldset.switch', h('legend.unseen', 'Show'), Object.keys(kinds).map((k) => h('label',
				h('input', { type: 'radio', name: 'kind', checked: k === kind, onchange() { kind = k; applyFilter(); } }), h('span', k, ' ', numbers[k] = h('b', '0'))))),
			pause), button('Add a camera', addCamera, { needs: 'admin' }), button('Map a source', mapSource, { needs: 'admin' })),
		body,
	];
}

const lagText = (s, g) => {
	if (isLagging(g)) return `${g.consumer ? '' : 'no consumer, '}${time(g.lag_ms / 1000)} behind`;
	if (!g.consumer) return 'no consumer';
	return g.waiting ? `${number(g.waiting)} waiting` : s.silent ? 'waits for frames' : 'up to date';
};

// noPicture returns why a source has no picture, or ''.
export const noPicture = (s, picture) => (s.unreachable ? `Cluster ${s.cluster} is unreachable` : s.empty && !picture.frame ? 'No frame in memory' : picture.why);

function tile(s) {
	const img = h('img', { alt: '', width: 640, height: 360, decoding: 'async', hidden: true });
	const [age, size, reason, fps, lags] = [h('span.age', { hidden: true }), h('span.age.size'), h('p.why', { hidden: true }), h('span.fps'), h('ul.lags')];
	const rateChart = pulse(s);
	const picture = new Picture(img);
	const el = h('article.tile', h('div.shot', img, reason, size, age),
		h('div.line', h('h2', h('a', { href: sourceAddress(s.source_id, s.node_tag), title: `${s.source_id} on ${s.node_tag}` }, s.source_id)), fps), rateChart.el, lags);
	const t = { s, el, picture, draw, asked: 0, async show(signal, always) {
		let failure = '';
		try {
			const from = s.annotated;
			if (!s.empty && !s.unreachable && (always || picture.frame !== from.frame)) await picture.show(from.source_id, { width: 400, tag: s.node_tag, signal });
		} catch (e) {
			if (!(e instanceof Failure)) throw e;
			if (!picture.frame) failure = e.message; // the other tiles continue
		}
		reason.textContent = noPicture(s, picture) || failure;
		reason.hidden = !reason.textContent;
	} };
	function draw() {
		el.classList.toggle('silent', s.silent);
		age.hidden = s.age == null;
		if (s.age != null) age.replaceChildren(...(s.silent ? [icon('wrong'), `No frame for ${time(Math.floor(s.age))}`] : [s.ended ? 'ended' : motion.playing ? `${number(Math.max(s.age, 0.1), 1)} s old` : 'paused']));
		const sizes = Object.entries(s.sizes).sort((a, b) => b[1] - a[1]);
		size.hidden = !sizes.length;
		size.title = sizes.map(([name, n]) => `${name}, ${bytes(n)}`).join('\n');
		size.textContent = sizes.length ? `${sizes[0][0].replace('x', ' × ')}${sizes.length > 1 ? ` and ${sizes.length - 1} more` : ''}` : '';
		fps.replaceChildren(...(s.fps == null ? [] : [rate(s.fps), h('small', ' fps')]));
		const readers = [s.source_id, ...s.stages].flatMap((id) => groupsOf({ source_id: id, cluster: s.cluster }));
		lags.replaceChildren(...inputLines(s.source_id), ...readers.map((g) => h('li', { class: isLagging(g) && 'wrong' }, h('span', isLagging(g) && icon('warning'), h('bdi.names', { title: g.group }, g.group)), h('span', lagText(s, g)))));
		rateChart.draw();
	}
	el.tile = t;
	el.classList.toggle('silent', s.silent); // the rest is drawn when it comes into view
	return t;
}

// pulse is the last minute of a source: a bar for each second, as high as its frame rate. Where no frame came there is a dot,
// and periods without samples are blank.
export function pulse(s) {
	const bars = h('path.came');
	const gaps = h('path.none');
	const draw = () => {
		const end = Math.floor(agentTime()) - 2;
		const arrivals = Array.from({ length: 60 }, (_, i) => (end - 59 + i < (s.samples[0]?.t ?? s.first) ? null : s.numberAt(end - 58 + i) - s.numberAt(end - 59 + i)));
		const peak = Math.max(...arrivals, 0.1);
		bars.setAttribute('d', arrivals.map((n, i) => (n > 0 ? `M${i} 10v-${((n / peak) * 9 + 0.5).toFixed(1)}h.6V10z` : '')).join(''));
		gaps.setAttribute('d', arrivals.map((n, i) => (n === 0 ? `M${i} 9h.6v1h-.6z` : '')).join(''));
	};
	return { draw, el: chart('pulse', '0 0 59.6 10', bars, gaps) };
}
