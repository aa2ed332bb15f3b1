// The segments of recordings. A browser cannot read them, so the routes of the recording convert their periods.
import { get, path, retry, send } from './api.js';
import { viewOf } from './arrays.js';

const segmentKey = /^recordings\/([^/]+)\/\d{4}-\d\d-\d\d\/\d\d\/[\d.-]+\.(ts|frames)$/;

// segmentOf returns the camera and the period of an object that is a segment of pictures.
export function segmentOf({ key, user }) {
	const [, camera, extension] = segmentKey.exec(key) ?? [];
	const [from, to] = [Date.parse(user?.start), Date.parse(user?.end)];
	if (!camera || !(from <= to)) return null;

	return { camera, from, to, hasThumbnail: extension === 'ts' && !Number(user.rotate) };
}

// withPositions gives the lines of a recording their seconds from a time in milliseconds. Other lines have theirs.
export const withPositions = (lines, from) => lines.map((line) => (from && line.time ? { ...line, position: (Date.parse(line.time) - from) / 1000 } : line));

function url(camera, route, from, to, more) {
	const period = { from: new Date(from).toISOString(), to: new Date(Math.max(to, from + 1)).toISOString() };
	return `v1/recordings/${path(camera)}${route}?${new URLSearchParams({ ...period, upright: true, partial: true, ...more })}`;
}

// videoOf returns a segment as the `blob` of an MP4, and the time of its first frame.
export async function videoOf({ camera, from, to }, signal) {
	const { body, headers } = await retry(() => send(url(camera, '', from, to), { as: 'blob', signal, timeout: 60000 }));
	return { blob: body, from: Date.parse(JSON.parse(headers.get('X-Framedb-Covers')).from) };
}

// frameOf returns the frame at a position like thumbnailOf. Two lengths precede the head and the JPEG of a frame.
export async function frameOf({ camera, from }, position, signal) {
	const at = from + Math.max(0, Math.floor(position * 1000) - 1);
	const request = () => get(url(camera, '/frames', at, at + 1000, { fps: 1, pixels: 'jpeg' }), { as: 'arrayBuffer', signal, timeout: 60000 });
	const data = new Uint8Array(await retry(request));

	const [head, length] = data.length < 8 ? [0, 0] : [viewOf(data).getUint32(0), viewOf(data).getUint32(4)];
	return { blob: new Blob([data.subarray(8 + head, 8 + head + length)]), kind: 'video' };
}
