// The thumbnails of objects. The latest ones stay in memory.
import { path, retry, send, session } from './api.js';
import { load } from './pictures.js';

const maxKept = 300;
const maxKeptBytes = 500e3; // of one
const kept = new Map(); // the least recently used comes first

// thumbnailOf returns the `blob` of a picture or of a video's frame, and the `size` and the `kind` of the original.
export async function thumbnailOf(id, o, { width = 400, position = 0, signal }) {
	const query = new URLSearchParams({ key: o.key, width, position_ms: Math.max(0, Math.floor(position * 1000) - 1) });
	const url = `v1/framedbs/${path(id)}/thumbnail?${query}`;
	const name = [session.name, o.checksum, url].join(' ');

	let found = kept.get(name);
	if (!found) { // the attempts are limited, so that one object cannot hold up a grid
		const { body, headers } = await retry(() => send(url, { as: 'blob', signal, timeout: 60000 }));
		found = { blob: body, size: headers.get('X-Framedb-Original-Size'), kind: headers.get('X-Framedb-Original-Kind') };
	}

	kept.delete(name);
	if (found.blob.size <= maxKeptBytes) kept.set(name, found);
	if (kept.size > maxKept) kept.delete(kept.keys().next().value);
	return found;
}

// showBlob loads a picture into an <img>. Its own type could be that of a page, and browsers find the right one.
export function showBlob(img, blob) {
	const url = URL.createObjectURL(new Blob([blob], { type: 'image/jpeg' }));
	return load(img, url).finally(() => URL.revokeObjectURL(url));
}
