// Pictures come by fetch, since an <img> cannot send a token.
import { Failure, retry, send } from './api.js';
import { drawBoxes } from './boxes.js';

// Picture shows pictures of a source in an <img>, one after another.
export class Picture {
	frame = ''; // name of the frame that is shown
	why = ''; // why the last request gave no picture
	#etag = '';
	#requests = 0;
	constructor(img) { this.img = img; }

	// show fetches the given frame, or the newest one. Of overlapping calls the last one wins. It throws transient failures.
	// meta and sizes are those of the given frame; the newest one brings its own.
	async show(source, { width = 320, frame = '', tag = '', meta, sizes, signal }) {
		const request = ++this.#requests;
		const query = new URLSearchParams({ width, ...(frame ? { frame } : { boxes: true }), ...(tag && { node_tag: tag }) });
		let url;
		try {
			let { body, headers } = await send(`v1/frames/${encodeURIComponent(source)}/picture?${query}`, { as: 'blob', headers: this.#etag ? { 'If-None-Match': this.#etag } : {}, signal });
			if (body?.type.startsWith('multipart/')) {
				const form = await new Response(body, { headers }).formData();
				[body, meta, sizes] = [form.get('picture'), JSON.parse(form.get('meta')), [form.get('size')]];
			}
			if (body) await load(new Image(), url = URL.createObjectURL(body)); // a broken picture must not replace a good one
			if (request !== this.#requests) return;
			this.why = '';
			this.img.hidden = false;
			if (!body) return; // not modified
			this.frame = headers.get('X-Framedb-Frame');
			this.#etag = headers.get('ETag');

			// The browser may show a picture that it knows before the load event, which would leave the former boxes over it.
			const loaded = load(this.img, url);
			if (this.img.complete) drawBoxes(this.img, meta, sizes);
			await loaded;
			if (this.img.src === url) drawBoxes(this.img, meta, sizes);
		} catch (e) {
			if (!(e instanceof Failure) || e.transient) throw e;
			const consumed = e.status === 404 && this.frame && !frame; // the last picture stays
			if (request === this.#requests && !consumed) this.why = e.message;
		} finally {
			if (url) URL.revokeObjectURL(url);
		}
	}
}

// load sets the source of an <img> and waits until it is loaded.
export function load(img, url) {
	const loaded = new AbortController();
	return new Promise((done, failed) => {
		img.addEventListener('load', done, { signal: loaded.signal });
		img.addEventListener('error', () => failed(new Failure(409, { message: 'The browser cannot show this picture.' })), { signal: loaded.signal });
		img.src = url;
	}).finally(() => loaded.abort());
}

// showOnce fetches one picture into an <img>. It retries as long as the <img> is on the page.
export const showOnce = (img, source, options) => retry(() => img.isConnected && new Picture(img).show(source, options), options.signal);

// forEachLimited calls f for each item of a list, a few at a time. After all calls it throws the first failure, if any.
export async function forEachLimited(list, f, limit = 4) {
	const [rest, failures] = [[...list], []];
	await Promise.all(Array.from({ length: limit }, async () => {
		while (rest.length) try { await f(rest.shift()); } catch (e) { failures.push(e); }
	}));
	if (failures.length) throw failures[0];
}
