// Shows the content of an object, or saves it.
import { Failure, get, objectPath, retry } from './api.js';
import { announce, h, icon } from './dom.js';
import { sentence } from './format.js';
import { videoOf } from './segments.js';
import { maxPictureBytes, showBlob, thumbnailOf } from './thumbnails.js';

const [maxVideoBytes, maxDownloadBytes] = [256e6, 512e6];
export const maxContentBytes = 16e6;

export const baseName = (key) => key.slice(key.lastIndexOf('/') + 1) || '(no name)';
export const noPreview = (reason) => h('p.no', icon('file'), reason);
const blobOf = (id, o, signal) => retry(() => get(objectPath(id, o.key), { as: 'blob', signal }), signal);

const orNull = (e) => {
	if (e instanceof Failure) return null;
	throw e;
};

// present returns an element for what readContent has found. A picture or a video may have the size of its original in `originals`.
export async function present(id, o, { kind, text, summary }, signal) {
	if (kind === 'picture') return picture(id, o, signal);
	if (kind === 'video' && o.size <= maxVideoBytes) return video(id, o, signal);
	if (kind === 'video') return noPreview('The page plays videos of up to 256 MB. Download this one.');
	return text === undefined ? noPreview(sentence(summary)) : h('pre', { tabindex: 0 }, text);
}

// picture asks the agent to scale what is too large for the browser, or unknown to it.
async function picture(id, o, signal) {
	const img = h('img', { alt: baseName(o.key) });
	if (o.size <= maxPictureBytes && await showBlob(img, await blobOf(id, o, signal)).then(() => true, orNull)) return img;

	const { blob, size } = await thumbnailOf(id, o, { width: 1920, signal });
	await showBlob(img, blob);
	return Object.assign(img, { originals: [size] });
}

// videoElement holds the video in memory, because a <video> cannot send the token. Its own type could be that of a page.
function videoElement(o, blob, signal) {
	const src = URL.createObjectURL(new Blob([blob], { type: 'video/mp4' }));
	signal.addEventListener('abort', () => URL.revokeObjectURL(src));

	const onerror = () => el.replaceWith(noPreview('This browser cannot play the video. Download it, and open it in a player.'));
	const el = h('video', { src, controls: true, playsinline: true, 'aria-label': baseName(o.key), onerror });
	return el;
}

// presentSegment returns a video that has the time of its first frame in `recordedAt`.
export async function presentSegment(o, segment, signal) {
	const { blob, from } = await videoOf(segment, signal);
	return Object.assign(videoElement(o, blob, signal), { recordedAt: from });
}

async function video(id, o, signal) {
	const el = videoElement(o, await blobOf(id, o, signal), signal);

	// A browser stretches pixels that are not square, but boxes count the stored ones.
	thumbnailOf(id, o, { signal }).then(({ size }) => { el.originals = [size]; }, orNull);
	return el;
}

export async function download(id, o) {
	if (o.size > maxDownloadBytes) return announce('It is too large for the browser. Use framedb object get.');

	announce(`Reading ${baseName(o.key)} …`);
	save(await blobOf(id, o), baseName(o.key));
}

export function save(blob, name) {
	const url = URL.createObjectURL(blob);
	h('a', { href: url, download: name }).click();
	setTimeout(() => URL.revokeObjectURL(url), 60000);
}
