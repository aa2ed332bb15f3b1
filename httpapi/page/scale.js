// Scales meta.boxes to a picture. Go and Python follow the same rule; client/testdata/boxes.json has its cases.

const maxCorner = 1e9;

const sidesOf = (size) => /^([1-9]\d{0,5})x([1-9]\d{0,5})$/.exec(typeof size === 'string' ? size : '')?.slice(1).map(Number);

const largestOf = (sizes) => sizes.map(sidesOf).filter(Boolean).sort((a, b) => b[0] * b[1] - a[0] * a[1])[0];

const isCorner = (value) => Number.isFinite(value) && Math.abs(value) <= maxCorner;

// cornersOf returns a box as four numbers, or null. Hugging Face's pipelines name the corners.
export function cornersOf(box) {
	const corners = Array.isArray(box) ? box : [box?.xmin, box?.ymin, box?.xmax, box?.ymax];
	return corners.length === 4 && corners.every(isCorner) ? corners : null;
}

export const clamp = (value, min, max) => Math.max(min, Math.min(value, max));

// axesOf returns the two sides of a size, and the part of each that the camera's picture fills.
function axesOf([width, height], unpadded) {
	const axis = (length, wanted) => {
		const filled = clamp(Math.round(wanted), 1, length);
		return { length, filled, margin: Math.floor((length - filled) / 2) };
	};
	if (!unpadded) return [axis(width, width), axis(height, height)];

	const aspect = unpadded[0] / unpadded[1];
	return [axis(width, height * aspect), axis(height, width / aspect)];
}

const place = (value, from, to) => Math.round(clamp(((value - from.margin) * to.filled) / from.filled + to.margin, 0, to.length));

// scaleBoxes returns the entries of meta.boxes as objects, with their box in whole pixels of a picture of width x height.
// sizes are those of the frame. The meta is a program's data, so entries of other shapes are left out.
export function scaleBoxes(meta, sizes, width, height) {
	if (!Array.isArray(meta?.boxes)) return [];

	const unpadded = sidesOf(meta.unpadded_size);
	const given = meta.boxes_size && typeof meta.boxes_size === 'string' ? sidesOf(meta.boxes_size) : largestOf(sizes);
	const from = axesOf(given ?? [width, height], unpadded);
	const to = axesOf([width, height], unpadded);

	return meta.boxes
		.map((entry) => (Array.isArray(entry) ? { box: entry } : entry))
		.filter((entry) => cornersOf(entry?.box))
		.map((entry) => {
			const [x1, y1, x2, y2] = cornersOf(entry.box).map((value, i) => place(value, from[i % 2], to[i % 2]));
			return { ...entry, box: [Math.min(x1, x2), Math.min(y1, y2), Math.max(x1, x2), Math.max(y1, y2)] };
		});
}
