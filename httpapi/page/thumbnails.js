// The thumbnails of objects. The latest ones stay in memory.
import { get, objectPath, path, retry, send, session } from './api.js';
import { load } from './pictures.js';

export const maxPictureBytes = 32e6; // that the browser decodes
const maxKept = 300;
const maxKeptBytes = 500e3; // of one
const kept = new Map(); // the least recently used comes first

// thumbnailOf returns the `blob` of a picture or of a video's frame, and the `size` and the `kind` of the original.
export async function thumbnailOf(id, o, { width = 400, position = 0, signal }) {
	const query = new URLSearchParams({ key: o.key, width, position_ms: Math.max(0, Math.floor(position * 1000) - 1) });
	const url = `v1/framedbs/${path(id)}/thumbnail?${query}`;
	const name = [session.name, o.checksum, url].join(' ');

	// The attempts are limited, so that one object cannot hold up a grid.
	const found = kept.get(name) ?? await retry(() => send(url, { as: 'blob', signal, timeout: 60000 })).then(
		({ body, headers }) => ({ blob: body, size: headers.get('X-Framedb-Original-Size'), kind: headers.get('X-Framedb-Original-Kind') }),
		(refusal) => shrinkHere(id, o, width, refusal, signal));

	kept.delete(name);
	if (found.blob.size <= maxKeptBytes) kept.set(name, found);
	if (kept.size > maxKept) kept.delete(kept.keys().next().value);
	return found;
}

let shrinking = Promise.resolve(); // one picture at a time, because each takes four bytes for a pixel

// shrinkHere lets the browser decode a picture for which the agent would need ffmpeg. Otherwise it throws the refusal.
async function shrinkHere(id, o, width, refusal, signal) {
	if (!refusal.headers?.has('X-Framedb-Original-Kind') || refusal.status !== 409 || o.size > maxPictureBytes) throw refusal;
	const original = await retry(() => get(objectPath(id, o.key), { as: 'blob', signal }));

	const shrunk = shrinking.then(async () => {
		const bitmap = await createImageBitmap(original);
		const size = `${bitmap.width}x${bitmap.height}`;
		const scale = Math.min(1, width / bitmap.width);
		const canvas = new OffscreenCanvas(Math.ceil(bitmap.width * scale), Math.ceil(bitmap.height * scale));

		Object.assign(canvas.getContext('2d'), { imageSmoothingQuality: 'high' }).drawImage(bitmap, 0, 0, canvas.width, canvas.height);
		bitmap.close();
		return { blob: await canvas.convertToBlob({ type: 'image/jpeg' }), size, kind: 'picture' };
	});
	shrinking = shrunk.catch(() => {});
	return shrunk.catch(() => { throw refusal; });
}

// showBlob loads a picture into an <img>. Its own type could be that of a page, and browsers find the right one.
export function showBlob(img, blob) {
	const url = URL.createObjectURL(new Blob([blob], { type: 'image/jpeg' }));
	return load(img, url).finally(() => URL.revokeObjectURL(url));
}
