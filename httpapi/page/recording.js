// The recording of one source: its timeline, its ranges, and a player for a period.
import { command, flat, h, icon, table } from './dom.js';
import { get, path, send } from './api.js';
import { button } from './dialog.js';
import { Playback } from './playback.js';
import { timeline } from './timeline.js';
import { bytes, count, shell, time } from './format.js';

// The video is held in memory, because a <video> cannot send the token.
const maxBytes = 256e6;
const maxRanges = 20;
const minute = 60e3;

// local formats a time for an input of the type datetime-local.
const local = (ms) => new Date(ms - new Date(ms).getTimezoneOffset() * minute).toISOString().slice(0, 19);
const formatTime = (text) => local(Date.parse(text)).replace('T', ' ');
const seconds = (period) => (Date.parse(period.to) - Date.parse(period.from)) / 1000;
const unreachableHint = (found) => found.unreachable && h('p.hint', `${found.unreachable.join(', ')} did not answer, and may hold more.`);

// recording returns the parts of the view. The player takes the place of the live picture, and bar belongs below it.
// onChange is called when the player appears or goes.
export function recording(id, signal, onChange) {
	const route = `v1/recordings/${path(id)}`;
	const [ranges, about] = [h('div'), h('div')];
	const [errorText, listError] = [h('p.trouble', { role: 'alert' }), h('p.trouble', { role: 'alert' })];
	const field = (name) => h('input', { name, type: 'datetime-local', step: 1, required: true });
	const [from, to] = [field('from'), field('to')];
	const video = h('video', { controls: true, hidden: true, 'aria-label': `Recording of ${id}`, onerror() {
		errorText.replaceChildren(icon('wrong'), 'This browser cannot play the video. Save it, and open it in a player.');
	} });
	video.addEventListener('loadedmetadata', () => video.scrollIntoView({ block: 'nearest' }));
	const form = h('form', { hidden: true, onsubmit(e) { e.preventDefault(); attempt(play); } },
		h('label.field', h('span', 'From'), from), h('label.field', h('span', 'To'), to), h('button.button.main', 'Play this period'));
	const line = timeline(id, (start, end) => {
		[from.value, to.value] = [local(start), local(end + 999)];
		attempt((requestSignal) => play(requestSignal, start, end));
	});
	const playback = new Playback(video, line.point);
	let request;
	signal.addEventListener('abort', () => URL.revokeObjectURL(video.src));

	// attempt runs f in place of the one before, and shows its error.
	async function attempt(f, trouble = errorText) {
		request?.abort();
		request = new AbortController();
		const requestSignal = AbortSignal.any([signal, request.signal]);
		errorText.replaceChildren();
		listError.replaceChildren();
		try {
			await f(requestSignal);
		} catch (failure) {
			if (requestSignal.aborted) return;
			stop();
			trouble.replaceChildren(icon('wrong'), failure.message);
			trouble.scrollIntoView({ block: 'nearest' });
		}
	}
	// stop gives the place back to the live picture.
	function stop() {
		request?.abort();
		video.pause();
		video.hidden = true;
		about.replaceChildren();
		errorText.replaceChildren();
		line.point(null);
		onChange();
	}
	// choose selects the last minute of a range.
	function choose(range) {
		from.value = local(Math.max(Date.parse(range.from), Date.parse(range.to) - minute));
		to.value = local(Date.parse(range.to) + 999);
	}
	async function list(requestSignal) {
		const found = await get(`${route}/ranges`, { signal: requestSignal });
		const newest = found.ranges.slice(-maxRanges).toReversed();
		ranges.replaceChildren(...flat([table('Recorded ranges', [['From'], ['To'], ['Length'], ['Size'], ['']], newest.map((r) => [
			formatTime(r.from), formatTime(r.to), time(seconds(r)), bytes(r.bytes),
			r.kind === 'results' ? 'results only' : button('Play', () => { choose(r); attempt(play); }, { kind: 'quiet', label: `Play the range that ends at ${formatTime(r.to)}` })])),
		found.ranges.length > maxRanges && h('p.hint', `These are the newest of ${count(found.ranges.length, 'range')}.`), unreachableHint(found)]));
		choose(newest[0]);
		line.showUntil(Date.parse(newest[0].to) + minute);
		form.hidden = false;
	}
	// explainCut throws a failure again, with the agent's reason if that has cut its answer off.
	async function explainCut(failure) {
		const answer = failure.status === 0 && failure.headers?.get('X-Framedb-Answer');
		const cut = answer && await get(`${route}/cut?${new URLSearchParams({ answer })}`, { signal }).catch(() => null);
		throw cut?.cause ? new Error(`This period cannot become a video: ${cut.cause}`) : failure;
	}
	async function play(requestSignal, start = from.value, end = to.value) {
		const period = { from: new Date(start).toISOString(), to: new Date(end).toISOString() };
		const query = new URLSearchParams(period);
		const equivalent = command(`framedb recording get ${shell(id)} --from ${period.from} --to ${period.to} --upright clip.mp4`);
		video.pause();
		about.replaceChildren(h('p.hint', 'Loading the video…'));
		const found = await get(`${route}/ranges?${query}`, { signal: requestSignal });
		if (found.bytes > maxBytes) {
			stop();
			about.replaceChildren(h('p', `This period has ${bytes(found.bytes)}, and the page plays up to ${bytes(maxBytes)}. Choose a shorter one, or get it in a shell.`), equivalent);
			return;
		}
		const { body: clip, headers } = await send(`${route}?${query}&upright=true&partial=true`, { as: 'blob', signal: requestSignal }).catch(explainCut);
		const covers = JSON.parse(headers.get('X-Framedb-Covers'));
		await playback.load(line.stage(), covers, requestSignal);
		URL.revokeObjectURL(video.src);
		Object.assign(video, { src: URL.createObjectURL(clip), muted: true, hidden: false });
		playback.follow();
		onChange();
		video.play().catch(() => {}); // its controls and its error event remain
		about.replaceChildren(...flat([unreachableHint(covers), found.gaps.length > 0 && h('p.hint', `The video skips ${count(found.gaps.length, 'gap')}, the first at ${formatTime(found.gaps[0].from)}.`),
			h('p', h('a', { href: video.src, download: `${id}.mp4` }, 'Save the video')), equivalent]));
	}
	return {
		player: h('div.player', video),
		bar: h('div.recording', line.el, errorText, about),
		list: h('section.recording', h('h2', 'Recording'), button('List the recorded ranges', () => attempt(list, listError)), listError, ranges, form),
		isShown: () => !video.hidden,
		stop,
	};
}
