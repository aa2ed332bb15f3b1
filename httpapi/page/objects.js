// Objects by folder.
import { setCurrent, empty, h, head, icon, replaceIfChanged, table } from './dom.js';
import { Failure, get, hasRole, path, retry } from './api.js';
import { createBucket } from './actions.js';
import { button } from './dialog.js';
import { poll, viewSignal } from './poll.js';
import { preview, typeOf } from './preview.js';
import { upload } from './upload.js';
import { bytes, date, shell } from './format.js';

let opened = ''; // the object that is shown; it stays open when its folder is read again

export function objects(id = '', ...folder) {
	const prefix = folder.join('/').replace(/[^/]$/, '$&/');
	const signal = viewSignal();
	const choose = h('select', { 'aria-label': 'FrameDB', onchange(e) { location.hash = `#/objects/${encodeURIComponent(e.target.value)}`; } });
	const picker = h('input', { type: 'file', multiple: true, hidden: true, onchange() { uploadFiles(picker.files); picker.value = ''; } });
	const up = button('Upload', () => picker.click(), { sign: 'up', needs: 'writer', kind: 'main' });
	const [body, queue] = [h('div', h('p.none', 'Reading the objects …')), h('div.queue')];
	const jobs = h('span');
	const tools = h('div.tools', { hidden: true }, jobs, choose, picker, up);
	const uploadFiles = (files) => upload(id, prefix, [...files], queue, list);

	// A listing may be expensive, so it is read only when the view opens and after a change.
	let listing;
	signal.addEventListener('abort', () => listing?.abort());
	async function list() {
		if (signal.aborted) return;
		listing?.abort();
		const listSignal = (listing = new AbortController()).signal;
		const page = await retry(() => read(id, prefix, listSignal).catch((e) => {
			if (e instanceof Failure) body.replaceChildren(queue, empty('The objects cannot be read', [e.message, e.transient && [h('br'), 'This page tries again every few seconds.']]));
			throw e;
		}), listSignal);
		await draw(id, prefix, listSignal, body, queue, uploadFiles, list, page);
	}
	poll(5000, async () => {
		const status = await get('v1/status', { signal });
		const ids = [...status.storage.map((s) => s.framedb_id), ...status.clusters.map((c) => c.name)];
		id ||= ids[0];
		tools.hidden = !id;
		if (!id) {
			replaceIfChanged(body, '', () => empty('There is nowhere to keep objects', 'Create a bucket.', 'framedb bucket create archive'));
			return;
		}
		replaceIfChanged(choose, ids.join(), () => (ids.includes(id) ? ids : [id, ...ids]).map((i) => h('option', { selected: i === id }, i)));
		const bodies = status.storage.find((s) => s.framedb_id === id)?.bodies;
		replaceIfChanged(jobs, JSON.stringify(bodies ?? null), () => bodies && h('a', { href: `#/jobs/${path(bodies.set ?? id)}` }, 'Jobs'));
		if (!listing) list();
	});
	return [head('Objects', tools, button('Create a bucket', createBucket, { needs: 'admin' })), body];
}

const link = (id, to) => `#/objects/${encodeURIComponent(id)}/${to.split('/').map(encodeURIComponent).join('/')}`;

// read fetches the next page of a folder and appends it.
async function read(id, prefix, signal, before = { folders: [], objects: [], next: '' }) {
	const page = await get(`v1/framedbs/${path(id)}/objects?delimiter=/&prefix=${encodeURIComponent(prefix)}&cursor=${encodeURIComponent(before.next)}`, { signal });
	const keys = new Set(before.objects.map((o) => o.key)); // an in-memory instance may list an object twice
	return { folders: [...new Set([...before.folders, ...page.folders])].sort(), objects: [...before.objects, ...page.objects.filter((o) => !keys.has(o.key))].sort((a, b) => (a.key < b.key ? -1 : 1)), next: page.next };
}

async function draw(id, prefix, signal, body, queue, uploadFiles, reload, page) {
	const aside = h('aside.preview', { 'aria-live': 'polite' }, h('p.no', 'Choose an object to preview it.'));
	const rows = new Map();
	const open = async (o) => {
		opened = `${id}/${o.key}`;
		for (const [other, b] of rows) setCurrent(b, other === o);
		await preview(aside, id, prefix, o, signal, reload);
	};
	const onDrag = (on) => (e) => { if (hasRole('writer')) { e.preventDefault(); drop.classList.toggle('over', on); } };
	const parts = prefix.split('/').slice(0, -1);
	const entry = (o) => {
		const b = h('button', { type: 'button', class: 'entry', onclick() { open(o); aside.scrollIntoView({ block: 'nearest' }); } }, icon(typeOf(o).startsWith('image/') ? 'picture' : 'file'), h('span', o.key.slice(prefix.length) || '(no name)'));
		rows.set(o, b);
		return [b, o.damaged ? 'damaged' : bytes(o.size), o.modified ? date(o.modified) : ''];
	};
	const drop = h('div.panel.drop', { ondragover: onDrag(true), ondragleave: onDrag(false), ondrop(e) { onDrag(false)(e); if (hasRole('writer')) uploadFiles(e.dataTransfer.files); } },
		h('nav.path', { 'aria-label': 'Folder' }, h('a', { href: link(id, '') }, id), parts.map((p, i) => [h('i', '/'), h('a', { href: link(id, `${parts.slice(0, i + 1).join('/')}/`) }, p || '(no name)')])),
		queue,
		page.folders.length + page.objects.length ? table('Objects', [['Name', 'most'], ['Size', 'n'], ['Changed', 'n']], [
			...page.folders.map((f) => [h('a.entry', { href: link(id, f) }, icon('folder'), h('span', f.slice(prefix.length))), '', '']), ...page.objects.map(entry)])
			: empty('Nothing is here yet', 'Drop files here, or type:', `framedb object put ${shell(`${id}/${prefix}`)} pictures`),
		page.next && h('p.hint', button('Show more', async () => draw(id, prefix, signal, body, queue, uploadFiles, reload, await retry(() => read(id, prefix, signal, page))))),
		hasRole('writer') && page.folders.length + page.objects.length > 0 && h('p.hint', 'Drop files here to upload them.'));
	body.replaceChildren(h('div.split', drop, aside));
	const last = page.objects.find((o) => `${id}/${o.key}` === opened);
	if (last) return open(last);
	const first = page.objects.find((o) => typeOf(o).startsWith('image/') && o.size < 4e6 && !o.damaged);
	if (first && innerWidth > 1100) await open(first);
}
