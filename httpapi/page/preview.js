// One object: its content, the results of jobs, its metadata, download and deletion.
import { command, facts, h, state } from './dom.js';
import { Failure, objectPath, path, retry, send } from './api.js';
import { drawBoxes } from './boxes.js';
import { readContent } from './content.js';
import { openDialog, button } from './dialog.js';
import { isInDirectory, shownPath } from './directories.js';
import { filter } from './filter.js';
import { baseName, download, maxContentBytes, noPreview, present, presentSegment } from './media.js';
import { Player } from './player.js';
import { hasBoxes, metaOf } from './predictions.js';
import { showResults } from './results.js';
import { segmentOf } from './segments.js';
import { bytes, date, shell } from './format.js';

let previous; // aborts the preview that is shown

export const folderAddress = (id, folder) => `#/objects/${path(id, ...folder.split('/'))}`;

// preview fills el with an item of a grid. It calls reload after the object is deleted.
export async function preview(el, { bucket: id, input: o, job }, viewSignal, reload) {
	previous?.abort();
	previous = new AbortController();
	const signal = AbortSignal.any([viewSignal, previous.signal]);

	const [screen, results] = [h('div.shown', h('p.no', 'Reading …')), h('div.results')];
	el.replaceChildren(h('div', screen), h('div.beside', h('h2', baseName(o.key)), results, details(id, o, reload)));

	const { label, score } = filter();
	const overlay = mediaOf(id, o, signal)
		.catch((e) => noPreview(messageOf(e)))
		.then((media) => {
			screen.replaceChildren(media);
			return overlayOf(media, label, signal);
		});
	await showResults(results, id, o, { first: job, score, overlay: async (lines) => (await overlay)(lines), signal })
		.catch((e) => results.append(state('warning', messageOf(e))));
}

async function mediaOf(id, o, signal) {
	const segment = segmentOf(o);
	return segment ? presentSegment(o, segment, signal) : present(id, o, await readContent(id, o, maxContentBytes, signal), signal);
}

// overlayOf returns a function that lays the lines of a result over an element of present().
function overlayOf(media, label, signal) {
	if (media.localName === 'img') return (lines) => drawBoxes(media, metaOf(lines.find(hasBoxes)), media.originals);
	if (media.localName !== 'video') return () => {};

	const player = new Player(media, label, signal);
	media.parentNode.after(player.bar);
	return (lines) => player.show(lines);
}

function messageOf(e) {
	if (!(e instanceof Failure)) throw e;
	return e.message;
}

function details(id, o, reload) {
	const folder = o.key.slice(0, o.key.lastIndexOf('/') + 1);
	const name = shell(`${id}/${o.key}`);
	const confirm = () => openDialog({
		title: 'Delete this object?', text: `${o.key} can be brought back from a backup only.`, line: () => `framedb object rm ${name}`,
		confirm: 'Delete the object', danger: true, success: () => `${baseName(o.key)} is deleted.`,
		async done() {
			await remove(id, o);
			reload();
		},
	});

	return [
		facts([
			['Folder', h('a', { href: folderAddress(id, folder) }, shownPath(id, folder))], ['Size', bytes(o.size)], ['Type', o.content_type || 'unknown'],
			o.modified && ['Changed', date(o.modified)], o.expires && ['Expires', date(o.expires)],
			o.linked && ['Linked', 'FrameDB only reads this file'], ...Object.entries(o.user ?? {}),
		]),
		!isInDirectory(id, o.key) && command(`framedb object get ${name}`),
		h('div.choice', !o.linked && button('Delete', confirm, { needs: 'writer', kind: 'quiet danger' }), button('Download', () => download(id, o))),
	];
}

// An object that is already gone counts as deleted: an earlier attempt may have succeeded.
const remove = (id, o) => retry(() => send(objectPath(id, o.key), { method: 'DELETE' })).catch((e) => { if (e.status !== 404) throw e; });
