// One source: its newest picture and the earlier frames that are still in memory.
import { command, setCurrent, empty, facts, flat, h, head, announce, state, replaceIfChanged } from './dom.js';
import { get, isNarrow, path, retry } from './api.js';
import { poll, pollAtRate, pollNow, viewSignal } from './poll.js';
import { button } from './dialog.js';
import { unmapSource } from './actions.js';
import { inputPanels, inputsOf, inputProblem, refreshInputs } from './inputs.js';
import { agentTime, isLagging, mappingsOf, refresh } from './live.js';
import { forEachLimited, Picture, showOnce } from './pictures.js';
import { recording } from './recording.js';
import { groupsOf, motion, noPicture, pulse, refreshGroups } from './sources.js';
import { chainOf, stages, timeFacts } from './stages.js';
import { bytes, count, number, rate, shell, time } from './format.js';

const pageSize = 500; // frames that are listed at a time
const maxThumbnails = 24;

export function source(id, tag, keys) {
	const signal = viewSignal();
	const mainImage = h('img', { alt: `Frame of ${id}`, width: 1280, height: 720, hidden: true });
	const picture = new Picture(mainImage);
	const [caption, reason, strip, where, side] = [h('p.about'), h('p.why', { hidden: true }), h('div.strip', { role: 'group', 'aria-label': 'Frames in memory' }), h('span'), h('div.aside')];
	const [inputs, meta] = [h('div.aside'), h('div')];
	let s = null;
	let frames = []; // newest first; not refreshed while one is held
	let total = 0;
	let selected = null; // index in frames; null follows the newest
	let stepCount = 0; // counts steps, so that a slow one does not undo a later one

	const list = async (skip) => {
		const more = await get(`v1/frames/${path(id)}/recent?limit=${pageSize}&skip=${skip}&node_tag=${encodeURIComponent(s.node_tag)}`, { signal });
		total = more.total;
		return more.frames;
	};
	const recorded = recording(id, signal, draw);
	const live = button('Live', () => { stepCount++; selected = null; recorded.stop(); pollNow(); if (s) retry(drawFrame, signal); });
	async function select(i) {
		if (!frames.length) return;
		const move = ++stepCount;
		selected ??= 0;
		if (recorded.isShown()) recorded.stop();
		for (let more = true; more && i >= frames.length && frames.length < total;) {
			const names = new Set(frames.map((f) => f.frame));
			const older = (await retry(() => list(frames.length))).filter((f) => !names.has(f.frame));
			if (move !== stepCount) return;
			frames.push(...older);
			more = older.length > 0;
			drawStrip();
		}
		selected = Math.max(0, Math.min(i, frames.length - 1));
		draw();
		strip.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
		await retry(() => move === stepCount && drawFrame(), signal);
	}
	const step = (by) => {
		if (total < 2) { announce('Only the newest frame is in memory: consumers are done with the others.'); return; }
		select((selected ?? 0) - by);
	};
	const framesPerSecond = () => Math.max(1, Math.round(s?.fps || 1));
	async function drawFrame() {
		if (selected !== null || !s.empty && !s.unreachable) await picture.show(id, { width: 1280, frame: frames[selected]?.frame, meta: frames[selected]?.meta, sizes: Object.keys(frames[selected]?.sizes ?? {}), tag: s.node_tag, signal });
		reason.textContent = noPicture(s, picture);
		reason.hidden = !reason.textContent;
		draw();
	}
	function draw() {
		if (!s) return;
		const frame = selected === null ? { frame: !picture.why && picture.frame || s.frame, sizes: s.sizes } : frames[selected];
		const n = /__(\d+)$/.exec(frame?.frame ?? '')?.[1];
		const age = selected === null ? s.age : frame.at && agentTime() - Date.parse(frame.at) / 1000;
		caption.replaceChildren(...flat([n && h('b', `Frame ${number(+n)}`), age != null && h('span', `${time(Math.max(0.1, age))} old`),
			frame && h('span', bytes(Math.max(0, ...Object.values(frame.sizes)))), frame?.count > 0 && h('span', `reference count ${number(frame.count)}`)]));
		if (recorded.isShown()) caption.replaceChildren(h('b', 'Recording'));
		drawMeta(meta, recorded.isShown() ? {} : selected === null ? s : frame);

		const isLive = selected === null && !recorded.isShown();
		live.className = `button live ${isLive && !s.silent && !s.ended ? 'on' : ''}`;
		live.setAttribute('aria-pressed', String(isLive));
		for (const b of strip.children) setCurrent(b, selected !== null && b.index <= selected && selected < b.index + b.stride);
	}
	// The strip shows every frame while there are few, else one of each second.
	function drawStrip() {
		strip.hidden = frames.length < 2;
		if (strip.hidden) return;
		const stride = frames.length > maxThumbnails ? Math.ceil(frames.length / maxThumbnails / framesPerSecond()) * framesPerSecond() : 1;
		const sampled = frames.map((f, i) => ({ f, i })).filter(({ i }) => i % stride === 0).slice(0, maxThumbnails);
		replaceIfChanged(strip, sampled.map(({ f }) => f.frame).join(), () => {
			const thumbnails = sampled.map(({ f, i }) => {
				const img = h('img', { alt: '', width: 96, height: 54, hidden: true });
				const offset = f.at && frames[0].at ? `−${time(Math.max(0.01, Math.round((Date.parse(frames[0].at) - Date.parse(f.at)) / (stride > 1 ? 1000 : 10)) / (stride > 1 ? 1 : 100)))}` : `−${i}`;
				const b = h('button', { type: 'button', onclick() { select(i); } }, h('span.frame', img), h('span', i ? offset : 'newest'));
				return Object.assign(b, { index: i, stride, img, name: f.frame });
			});
			queueMicrotask(() => forEachLimited(thumbnails, (b) => showOnce(b.img, id, { width: 96, frame: b.name, tag: s.node_tag, signal }), 2)); // once they are on the page
			return thumbnails.toReversed();
		});
		strip.scrollLeft = 1e6;
	}
	Object.assign(keys, { ArrowLeft: () => step(-1), ArrowRight: () => step(1), PageUp: () => step(-framesPerSecond()), PageDown: () => step(framesPerSecond()), Home: () => select(total - 1), End: () => live.click() });

	const rateChart = { el: h('div'), draw() {} };
	const unmap = button('Unmap', () => unmapSource(s), { kind: 'quiet danger', needs: 'admin', hidden: true });
	const unknown = h('div', { hidden: true }, empty('This source is not mapped', 'It was unmapped, or the address has a mistake.', 'framedb source list'));
	const refreshFrames = async () => {
		if (selected !== null || !unknown.hidden || s.unreachable) return;
		const newest = await list(0);
		if (selected !== null) return;
		frames = newest;
		drawStrip();
	};
	const followLive = () => unknown.hidden && selected === null && !recorded.isShown() && (motion.playing || !picture.frame) && drawFrame();
	poll(5000, () => refreshGroups([id], signal));
	if (!isNarrow()) poll(5000, async () => {
		if (!s) await refresh([id], signal); // the buttons depend on its mapping
		await refreshInputs(signal, id);
		replaceIfChanged(inputs, JSON.stringify(inputsOf(id)), () => inputPanels(id));
	});
	poll(1000, async () => {
		await refresh([id], signal);
		const found = mappingsOf(id).find((m) => !tag || m.node_tag === tag);
		unknown.hidden = Boolean(found);
		unmap.hidden = where.hidden = !found;
		body.hidden = false;
		body.classList.toggle('unmapped', !found); // its recording remains
		if (!found) return;
		unmap.hidden = Boolean(found.stage); // it follows its parent
		const first = !s;
		if (s !== found) { s = found; Object.assign(rateChart, pulse(s)); }
		if (first) poll(10000, refreshFrames);
		if (first) pollAtRate(() => s.pictureRate, followLive);
		const lagging = groupsOf(s).some(isLagging);
		where.replaceChildren(s.unreachable ? state('wrong', 'cluster unreachable') : inputProblem(id) ? state('wrong', inputProblem(id)) : s.empty ? state('warning', 'no frame in memory') : s.silent ? state('wrong', `no frame for ${time(Math.floor(s.age))}`) : lagging ? state('warning', 'a group is behind') : state('ok', s.ended ? 'ended' : s.age > 30 ? 'has forwarded nothing lately' : 'sends'));
		replaceIfChanged(side, JSON.stringify([s.frame, s.fps, total, groupsOf(s), chainOf(s)]), () => details(s, total, rateChart));
		rateChart.draw();
	});
	const body = h('div.one', { hidden: true },
		h('figure.viewer', h('div.screen', mainImage, reason), recorded.player,
			h('figcaption', button('', () => step(-1), { sign: 'left', label: 'One frame back', kind: 'step' }), button('', () => step(1), { sign: 'right', label: 'One frame forward', kind: 'step' }), caption, live),
			recorded.bar, strip, h('p.hint', [['←', '→', 'a frame'], ['Page Up', 'Page Down', 'a second'], ['End', 'live']].map((line) => h('span', line.slice(0, -1).map((key) => h('kbd', key)), line.at(-1)))), meta),
		h('aside', inputs, side, h('h2', 'Take frames out'), command(`framedb consume ${shell(id)} --jpeg | ffplay -f mjpeg -`), command(`framedb consume ${shell(id)} --jpeg --last 1 --count 1 > now.jpg`)));
	return [h('nav.crumbs', { 'aria-label': 'Where you are' }, h('a', { href: '#/sources' }, 'Sources')), head(id, where, unmap), unknown, body, recorded.list];
}

// drawMeta names the frame, because the live picture may be newer.
function drawMeta(el, { frame, meta } = {}) {
	const text = JSON.stringify(meta, null, 2);
	replaceIfChanged(el, text ? frame + text : '', () => text && [h('h2', `Meta of frame ${number(+/\d+$/.exec(frame)[0])}`), h('pre.meta', text)]);
}

function details(s, total, rateChart) {
	const groups = groupsOf(s);
	return [
		h('div.panel.pad', h('div.line', h('h2', 'Last minute'), s.fps != null && h('span.fps', rate(s.fps), h('small', ' fps'))), rateChart.el,
			facts([...Object.entries(s.sizes).map(([size, n]) => [size.replace('x', ' × '), bytes(n)]), s.format && ['Format', s.format], total > 0 && ['In memory', count(total, 'frame')],
				['Writes to', [h('a', { href: '#/clusters' }, s.cluster), ` on ${s.node_tag}`]]])),
		stages(s),
		!isNarrow() && [h('h2', 'Consumer groups'), groups.length ? h('ul.panel.groups', groups.map(group)) : h('p.hint', 'No consumer group gets its frames.')],
	];
}

const group = (g) => h('li',
	h('div.line', h('b', g.group), g.consumer ? h('span', [g.consumer.client, g.consumer.node].filter(Boolean).join(' on ')) : state('warning', 'no consumer')),
	facts([['waiting', number(g.waiting)], ['pending', number(g.pending)], ['done', number(g.acknowledged)], ['dropped', number(g.dropped)], ['failed', number(g.failed + g.lost)]]),
	g.last_minute && facts(timeFacts(g)),
	isLagging(g) && h('p', `Its oldest frame waits for ${time(g.lag_ms / 1000)}.${g.ends_in_ms ? ` The group ends in ${time(g.ends_in_ms / 1000)}.` : ''}`));
