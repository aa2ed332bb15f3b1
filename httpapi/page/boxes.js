// Draws the boxes of a meta over a picture.
import { h } from './dom.js';
import { predictionsOf } from './predictions.js';
import { clamp, scaleBoxes } from './scale.js';

// maxBoxSeconds is how long the boxes of a frame stay over a video. After that, what they enclose has moved on.
export const maxBoxSeconds = 0.2;

const maxBoxes = 1000;
const [maxSpread, maxLinesDown] = [100, 3]; // captions, and the lines by which one may move
const maxLabel = 40; // characters
const minLabelledWidth = 240; // pixels; labels would cover a thumbnail
const labelFont = '600 12px system-ui, sans-serif';
const [labelAscent, labelDescent, labelMargin] = [14, 4, 2]; // pixels

const textOf = (value) => (['string', 'number'].includes(typeof value) ? String(value).slice(0, maxLabel) : '');

// boxOf returns the corners and the texts of an entry of scaleBoxes.
function boxOf({ box: [left, top, right, bottom], label, track, score }) {
	const name = textOf(track) ? `${textOf(label)} #${textOf(track)}` : textOf(label);
	return { left, top, right, bottom, label: name, score: Number.isFinite(score) ? score.toFixed(2) : '' };
}

// Boxes are drawn in the pixels of the screen, so they are drawn again when a picture changes its size.
const drawings = new WeakMap(); // by <img>: the meta and the sizes of its frame
const resizes = new ResizeObserver((entries) => {
	for (const { target } of entries) redraw(target);
});

// drawBoxes replaces the boxes over an <img> that fills its parent. Their pixels are those of meta.boxes_size, or else of the largest of sizes.
export function drawBoxes(img, meta, sizes = []) {
	const boxes = predictionsOf(meta).filter((p) => p.box).slice(0, maxBoxes);
	drawings.set(img, { meta: { ...meta, boxes }, sizes });

	if (boxes.length) resizes.observe(img);
	redraw(img);
}

function redraw(img) {
	img.parentNode?.querySelector('svg.boxes')?.remove();
	const { meta, sizes } = drawings.get(img);
	const [width, height] = [img.naturalWidth ?? img.videoWidth, img.naturalHeight ?? img.videoHeight];
	const boxes = scaleBoxes(meta, sizes, width, height).map(boxOf);
	if (!boxes.length || !width || !height || !img.clientWidth) return;

	const { whole, visible } = pictureAreas(img);
	const x = (value) => clamp(whole.left + (value / width) * whole.width, visible.left, visible.right);
	const y = (value) => clamp(whole.top + (value / height) * whole.height, visible.top, visible.bottom);
	const isOutside = (b) => (b.left === b.right && [visible.left, visible.right].includes(b.left)) || (b.top === b.bottom && [visible.top, visible.bottom].includes(b.top));
	const placed = boxes.map((b) => ({ ...b, left: x(b.left), top: y(b.top), right: x(b.right), bottom: y(b.bottom) })).filter((b) => !isOutside(b));

	const labelled = img.clientWidth < minLabelledWidth ? [] : placed.filter((b) => b.label || b.score);
	const svg = h('svg.boxes', { 'aria-hidden': 'true' },
		placed.map((b) => h('rect', { x: b.left, y: b.top, width: b.right - b.left, height: b.bottom - b.top })),
		spread(labelled.map((b) => caption(b, visible)), visible).map(({ x, y, text }) => h('text', { x, y }, text)));
	svg.style.font = labelFont;
	img.after(svg);
}

// pictureAreas returns where the picture lies in its <img>, which may crop it or add bars, and the part of it that is visible.
function pictureAreas(img) {
	const outer = img.getBoundingClientRect();
	const centered = (width, height) => new DOMRect((outer.width - width) / 2, (outer.height - height) / 2, width, height);

	const [width, height] = [img.naturalWidth ?? img.videoWidth, img.naturalHeight ?? img.videoHeight];
	const scales = [outer.width / width, outer.height / height];
	const scale = getComputedStyle(img).objectFit === 'cover' ? Math.max(...scales) : Math.min(...scales);
	const whole = centered(width * scale, height * scale);

	return { whole, visible: centered(Math.min(whole.width, outer.width), Math.min(whole.height, outer.height)) };
}

// ruler measures a text without a layout of the page.
const ruler = Object.assign(document.createElement('canvas').getContext('2d'), { font: labelFont });

// caption returns the text above a box, and its place. It is moved, and its label is shortened, so that it stays in the area.
function caption({ left, top, label, score }, area) {
	const room = area.width - 2 * labelMargin;
	const kept = [...label];
	let text = `${label} ${score}`.trim();
	while (kept.length && ruler.measureText(text).width > room) {
		kept.pop();
		text = `${kept.join('')}… ${score}`.trim();
	}

	const { width } = ruler.measureText(text);
	const x = clamp(left, area.left + labelMargin, area.right - labelMargin - width);
	const y = clamp(top - labelDescent, area.top + labelAscent, area.bottom - labelDescent);
	return { x, y, width, text };
}

// spread moves a caption down by a few lines if it would cover an earlier one. In a crowd, it stays where it is.
function spread(captions, area) {
	if (captions.length > maxSpread) return captions;

	const placed = [];
	for (const c of captions) {
		const covers = (other, y) => Math.abs(other.y - y) < labelAscent && c.x < other.x + other.width + labelMargin && other.x < c.x + c.width + labelMargin;
		const isFree = (y) => y <= area.bottom - labelDescent && !placed.some((other) => covers(other, y));

		const lines = Array.from({ length: maxLinesDown + 1 }, (_, line) => c.y + line * (labelAscent + labelMargin));
		placed.push({ ...c, y: lines.find(isFree) ?? c.y });
	}
	return placed;
}
