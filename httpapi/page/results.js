// What the jobs have for one object, and their boxes over its picture or video.
import { Failure, get, path, retry } from './api.js';
import { drawBoxes } from './boxes.js';
import { findings, readContent } from './content.js';
import { button } from './dialog.js';
import { h, state } from './dom.js';
import { date, sentence } from './format.js';
import { download, maxContentBytes, present } from './media.js';

const maxHold = 1; // seconds for which the boxes of a frame stay
const firstFrameWait = 500; // milliseconds
const early = 0.005; // seconds; positions are rounded

export const jobAddress = (...parts) => `#/jobs/${path(...parts)}`;

// causeOf shows a failure, whose traceback may be open.
export const causeOf = (f, open) => [
	h('p.hint', sentence(`${f.node ? `on ${f.node}, ` : ''}${date(f.time)}`)),
	h('p.cause', f.message),
	f.traceback && h('details', { 'data-key': `${f.bucket}/${f.key}`, open }, h('summary', 'Traceback'), h('pre.meta', f.traceback)),
];

export const outcomesOf = async (id, key, signal) => {
	const url = `v1/framedbs/${path(id)}/outcomes?key=${path(key)}`;
	return (await retry(() => get(url, { signal }), signal)).outcomes;
};

// showResults fills el. The job `first` leads. overlay is called with the lines of the result whose boxes are chosen.
export async function showResults(el, id, o, { first, overlay, signal }) {
	const outcomes = await outcomesOf(id, o.key, signal);
	outcomes.sort((a, b) => (b.job === first) - (a.job === first));

	for (const { job, input, result, failure } of outcomes) {
		const title = h('div.line', h('h3', failure ? 'Failure of ' : 'Result of ', h('a', { href: jobAddress(id, job) }, job)));
		const section = h('section.result', title, failure ? causeOf(failure) : !result && h('p.hint', 'There is none yet.'));
		el.append(section);
		if (!result) continue;

		title.append(button('Download', () => download(id, result), { kind: 'quiet', label: `Download the result of ${job}` }));
		try {
			const content = await readContent(id, result, maxContentBytes, signal);

			// The boxes of a later job lie in the pixels of an earlier result.
			if (input.key === o.key && content.lines?.some((line) => line.meta.boxes?.length)) {
				section.append(boxesSwitch(el, content, overlay));
			}
			section.append(await present(id, result, content, signal));
		} catch (e) {
			if (!(e instanceof Failure)) throw e;
			section.append(state('warning', e.message));
		}
	}
}

// boxesSwitch turns the boxes of a result on, and those of the other results in el off. The first one begins on.
function boxesSwitch(el, content, overlay) {
	const checked = !el.querySelector('input');
	const input = h('input', { type: 'checkbox', checked, onchange() {
		for (const other of el.querySelectorAll('input')) other.checked &&= other === input;
		overlay(input.checked ? content.lines : []);
	} });

	if (checked) overlay(content.lines);
	return h('label', input, `Show its boxes: ${findings(content)}`);
}

// overlayOf returns a function that lays the lines of a result over an element of present(). A video begins at `start`.
export function overlayOf(media, start) {
	if (media.localName === 'img') return (lines) => drawBoxes(media, lines.find((line) => line.meta.boxes?.length)?.meta, media.originals);
	if (media.localName !== 'video') return () => {};

	let [timed, hold, origin, position] = [[], maxHold, null, 0];
	const draw = () => {
		const line = timed.findLast((l) => l.position <= position + early);
		drawBoxes(media, line && position + early < line.position + hold ? line.meta : null, media.originals);
	};
	const moveTo = (time) => {
		if (origin === null && start) media.currentTime = time + start + early;
		origin ??= time; // positions count from the first frame
		position = time - origin;
		draw();
	};
	const onFrame = (_, { mediaTime }) => {
		if (!media.seeking) moveTo(mediaTime);
		media.requestVideoFrameCallback(onFrame);
	};
	media.requestVideoFrameCallback(onFrame);

	// A browser does not report each frame of a paused video. Its clock then stands in, which is less exact.
	media.addEventListener('loadeddata', () => setTimeout(() => origin === null && moveTo(media.currentTime), firstFrameWait));
	media.addEventListener('seeked', () => {
		origin ??= 0;
		moveTo(media.currentTime);
	});

	return (lines) => {
		// A frame without a result has no line, so boxes last only for the shortest step between two lines.
		timed = lines.filter((line) => Number.isFinite(line.position));
		hold = timed.reduce((least, line, i) => Math.min(least, (i && line.position - timed[i - 1].position) || least), maxHold);
		draw();
	};
}
