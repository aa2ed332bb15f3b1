// Finds the labels, scores and boxes in what models return. Go and Python follow the same rule, which
// client/testdata/README.md describes.
import { cornersOf } from './scale.js';

const maxDepth = 8;

const isDict = (value) => value?.constructor === Object;
const firstList = (...values) => values.find(Array.isArray) ?? [];
const textOf = (value) => (Number.isFinite(value) || typeof value === 'string' ? String(value) : '');

function predictionOf({ label, score, box, track }) {
	const prediction = { label: textOf(label) || null, score: Number.isFinite(score) ? score : null, box: cornersOf(box), track };
	return prediction.label || prediction.box ? [prediction] : [];
}

// predictionsOf returns objects with a `label`, a `score` and a `box`, which may be null, and perhaps a `track`.
export function predictionsOf(value, depth = maxDepth) {
	if (!depth || typeof value !== 'object' || !value) return [];
	if (Array.isArray(value)) return value.flatMap((element) => predictionsOf(element, depth - 1));

	const boxes = firstList(value.boxes, value.xyxy);
	const labels = firstList(value.text_labels, value.data?.class_name, value.labels, value.class_id);
	const [scores, tracks] = [firstList(value.scores, value.confidence), firstList(value.tracker_id)];
	const listed = Array.from({ length: Math.max(boxes.length, labels.length) }, (_, i) => (isDict(boxes[i])
		? predictionsOf(boxes[i], depth - 1)
		: predictionOf({ label: labels[i], score: scores[i], box: boxes[i], track: tracks[i] })));

	return [...predictionOf(value), ...listed.flat(), ...predictionsOf([value.boxes, value.meta].filter(isDict), depth)];
}

// fold returns a label in the form in which labels are compared.
export const fold = (label) => label.toLowerCase();

// withScore returns the lines of a result without the predictions below a score. Models give single precision.
export function withScore(lines, least) {
	const reaches = ({ score }) => !least || score === null || Math.fround(score) >= Math.fround(least);
	return lines.map((line) => ({ ...line, predictions: line.predictions.filter(reaches) }));
}

// hasLabel reports whether a line has a label. Without a label, any prediction counts.
export const hasLabel = (line, label) => line.predictions.some((p) => !label || fold(p.label ?? '') === fold(label));

export const hasBoxes = (line) => line.predictions.some((p) => p.box);

// metaOf returns what drawBoxes needs for a line, which may be missing.
export const metaOf = (line) => line && { ...line.sizes, boxes: line.predictions };

// findings says what a result has found, such as "car ×2, person". It is empty if the result is not that of a model.
export function findings(lines) {
	const all = lines.flatMap((line) => line.predictions);
	const counts = new Map();
	for (const { label } of all.filter((p) => p.label)) counts.set(label, (counts.get(label) ?? 0) + 1);

	if (counts.size) return [...counts].slice(0, 20).map(([label, n]) => (n > 1 ? `${label} ×${n}` : label)).join(', ');
	if (all.length) return all.length === 1 ? '1 box' : `${all.length} boxes`;
	return lines.some((line) => line.isOfModel) ? 'nothing found' : '';
}

// lineOf reads one JSON value of a result. That of a video's frame has a `position`, or in a recording a `time`.
export function lineOf(value) {
	const meta = isDict(value.meta) && !value.boxes ? value.meta : value;
	const predictions = predictionsOf(value);

	return {
		position: value.position, time: value.time, predictions,
		sizes: { boxes_size: meta.boxes_size, unpadded_size: meta.unpadded_size },
		isOfModel: predictions.length > 0 || Array.isArray(meta.boxes ?? meta.xyxy) || (Array.isArray(value) && !value.length),
	};
}
