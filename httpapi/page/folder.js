// A folder as a grid of thumbnails.
import { get, path, retry } from './api.js';
import { card } from './cards.js';
import { shownFolder } from './directories.js';
import { h, icon } from './dom.js';
import { Grid } from './grid.js';
import { folderAddress } from './preview.js';
import { Viewer } from './viewer.js';

const minPictures = 6;

// looksLikePictures chooses the first layout of a folder. That is all for which a name or a content type counts.
export function looksLikePictures(objects) {
	const media = objects.filter((o) => /^(image|video)\//.test(o.content_type) || /\.(jpe?g|png|webp|gif|bmp|hei[cf]|avif|tiff?|mp4|mov|mkv|webm)$/i.test(o.key));
	return media.length >= Math.max(minPictures, objects.length / 2);
}

// folderGrid shows a first page of a listing. It calls read(cursor) for the next one when the last rows are reached.
export function folderGrid(id, prefix, first, { read, reload, signal }) {
	const known = new Set(); // a listing may have a folder or an object twice
	const isNew = (name) => !known.has(name) && known.add(name);
	let next = '';

	function add(page) {
		next = page.next;
		grid.add([
			...page.folders.filter(isNew).map((folder) => ({ folder })),
			...page.objects.filter((o) => isNew(o.key)).map((input) => ({ bucket: id, input })),
		]);
	}

	async function more() {
		const cursor = next;
		next = '';
		if (cursor) add(await read(cursor));
	}

	const cardOf = (item) => (item.folder
		? h('a.card', { href: folderAddress(id, item.folder) }, h('span.frame', h('span.blank', icon('folder'))), h('b', `${shownFolder(id, item.folder)}/`))
		: card(item, { name: item.input.key.slice(prefix.length) || '(no name)', open: () => viewer.open(id, item.input.key) }));

	const grid = new Grid({ label: 'Objects', cardOf, more, signal });
	const viewer = new Viewer({ bucket: id, folder: prefix, grid: () => grid, lookUp, reload, signal });
	add(first);
	viewer.follow();
	return grid.el;
}

// lookUp finds one object. The first pages of an instance in memory may lack it.
export async function lookUp(id, key, signal) {
	let cursor = '';
	do {
		const page = await retry(() => get(`v1/framedbs/${path(id)}/objects?delimiter=/&prefix=${path(key)}&cursor=${path(cursor)}`, { signal }), signal);
		const input = page.objects.find((o) => o.key === key);
		if (input) return { bucket: id, input };
		cursor = page.next;
	} while (cursor);
}
