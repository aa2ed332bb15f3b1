// The card of an object in a grid. Its item has a `bucket` and an `input`, and may be the outcome of a job.
import { Failure } from './api.js';
import { drawBoxes } from './boxes.js';
import { readContent } from './content.js';
import { h, icon } from './dom.js';
import { bytes, sentence } from './format.js';
import { findings, hasBoxes, hasLabel, metaOf, withScore } from './predictions.js';
import { frameOf, segmentOf, withPositions } from './segments.js';
import { showBlob, thumbnailOf } from './thumbnails.js';

const maxResultBytes = 1e6;

// card returns a button. Of a video it shows the first frame that has the label, or any boxes.
// It leaves out the predictions below the score.
export function card(item, { name, open, label, score }) {
	const { bucket, input, job, result, failure } = item;
	const frame = h('span.frame');
	const status = failure ? [icon('wrong'), failure.message] : !result && 'No result yet';
	const note = h('small', job ? status : [input.damaged ? 'damaged' : bytes(input.size), input.linked && ', linked']);

	async function showResult(signal) {
		const content = await readContent(bucket, result, maxResultBytes, signal);
		const lines = withScore(content.lines ?? [], score);
		note.textContent = findings(lines) || content.summary;
		return { kind: content.kind, lines };
	}

	async function showInput({ lines = [], kind }, signal) {
		const segment = segmentOf(input);
		const line = withPositions(lines, segment?.from).find((l) => (label ? hasLabel(l, label) : hasBoxes(l)));
		const position = Number.isFinite(line?.position) ? line.position : undefined;

		const img = h('img', { alt: '' });
		const original = await (segment && !segment.hasThumbnail ? frameOf(segment, position ?? 0, signal) : thumbnailOf(bucket, input, { position, signal }));
		await showBlob(img, original.blob);
		frame.replaceChildren(img, original.kind === 'video' ? h('span.age', icon('play'), 'video') : '');
		if (original.kind !== 'video' || position !== undefined) drawBoxes(img, metaOf(line), [original.size]);

		if (kind !== 'picture') return;
		const inset = h('img.inset', { alt: '' });
		await thumbnailOf(bucket, result, { signal }).then(({ blob }) => showBlob(inset, blob)).then(() => frame.append(inset), explain(() => {}));
	}

	async function load(signal) {
		const content = result && await showResult(signal).catch(explain((why) => { note.textContent = why; }));
		await showInput(content ?? {}, signal).catch(explain((why) => {
			frame.replaceChildren(h('span.blank', icon('file'), sentence(why.replace('The object has no thumbnail: ', ''))));
		}));
	}

	const el = h('button', { type: 'button', class: failure ? 'card failed' : 'card', title: name, onclick: open }, frame, h('b', name), note);
	return Object.assign(el, { load });
}

// explain returns a handler that passes the message of a failed request to f.
const explain = (f) => (e) => {
	if (!(e instanceof Failure)) throw e;
	f(e.message);
};
