// One object: its content, the results of jobs, its metadata, download and deletion.
import { command, facts, h, state } from './dom.js';
import { Failure, objectPath, path, retry, send } from './api.js';
import { readContent } from './content.js';
import { openDialog, button } from './dialog.js';
import { baseName, download, maxContentBytes, noPreview, present } from './media.js';
import { overlayOf, showResults } from './results.js';
import { bytes, date, shell } from './format.js';

let previous; // aborts the preview that is shown

export const folderAddress = (id, folder) => `#/objects/${path(id, ...folder.split('/'))}`;

// preview fills el with an item of a grid. It calls reload after the object is deleted.
export async function preview(el, { bucket: id, input: o, job, position }, viewSignal, reload) {
	previous?.abort();
	previous = new AbortController();
	const signal = AbortSignal.any([viewSignal, previous.signal]);

	const [screen, results] = [h('div.shown', h('p.no', 'Reading …')), h('div.results')];
	el.replaceChildren(screen, h('div.beside', h('h2', baseName(o.key)), results, details(id, o, reload)));

	const overlay = readContent(id, o, maxContentBytes, signal)
		.then((content) => present(id, o, content, signal))
		.catch((e) => noPreview(messageOf(e)))
		.then((media) => {
			screen.replaceChildren(media);
			return overlayOf(media, position);
		});
	await showResults(results, id, o, { first: job, overlay: async (lines) => (await overlay)(lines), signal })
		.catch((e) => results.append(state('warning', messageOf(e))));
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
			['Folder', h('a', { href: folderAddress(id, folder) }, `${id}/${folder}`)], ['Size', bytes(o.size)], ['Type', o.content_type || 'unknown'],
			o.modified && ['Changed', date(o.modified)], o.expires && ['Expires', date(o.expires)],
			o.linked && ['Linked', 'FrameDB only reads this file'], ...Object.entries(o.user ?? {}),
		]),
		command(`framedb object get ${name}`),
		h('div.choice', !o.linked && button('Delete', confirm, { needs: 'writer', kind: 'quiet danger' }), button('Download', () => download(id, o))),
	];
}

// An object that is already gone counts as deleted: an earlier attempt may have succeeded.
const remove = (id, o) => retry(() => send(objectPath(id, o.key), { method: 'DELETE' })).catch((e) => { if (e.status !== 404) throw e; });

// openViewer shows one of a grid's items above the view. The arrow keys lead to its neighbours.
export function openViewer(grid, index, reload) {
	const closed = new AbortController();
	const body = h('div.preview');
	const step = (by, label, sign) => button('', () => go(by), { label, sign, kind: 'step' });
	const neighbour = (by) => {
		let i = index + by;
		while (grid.items[i] && !grid.items[i].input) i += by; // a folder
		return i;
	};

	function go(by) {
		if (!grid.items[neighbour(by)]) return;
		if (body.contains(document.activeElement)) close.focus();

		index = neighbour(by);
		if (index > grid.items.length - 10) grid.more?.();
		preview(body, grid.items[index], closed.signal, () => {
			viewer.close();
			reload();
		});
	}

	const close = button('Close', () => viewer.close(), { autofocus: true });
	const viewer = h('dialog.large', {
		'aria-label': 'Object',
		onkeydown(e) {
			const by = { ArrowLeft: -1, ArrowRight: 1 }[e.key];
			if (by && !e.altKey && !e.target.closest('video, input, pre')) go(by);
		},
		onclose() {
			closed.abort();
			viewer.remove();
			grid.focus?.(index);
		},
	}, h('div.choice', grid.items.length > 1 && [step(-1, 'Previous object', 'left'), step(1, 'Next object', 'right')], close), body);

	document.body.append(viewer);
	viewer.showModal();
	go(0);
}
