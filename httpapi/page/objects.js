// Objects by folder.
import { setCurrent, empty, h, head, icon, replaceIfChanged, state, table } from './dom.js';
import { Failure, get, hasRole, instancesOfToken, isNarrow, path, retry, session } from './api.js';
import { createBucket } from './actions.js';
import { onQuery, query, route, setQuery, setRoute } from './address.js';
import { directoryOf, noteDirectory, shownFolder } from './directories.js';
import { button } from './dialog.js';
import { poll, viewSignal } from './poll.js';
import { folderGrid, looksLikePictures, lookUp } from './folder.js';
import { linkTable } from './links.js';
import { instanceLink } from './parts.js';
import { folderAddress as link, preview } from './preview.js';
import { onStored, upload } from './upload.js';
import { bytes, date, shell } from './format.js';

let layout = ''; // 'List' or 'Grid', once the user has chosen

const typeOf = (o) => (o.content_type ?? '').toLowerCase();

export function objects(id = '', ...folder) {
	const prefix = folder.join('/').replace(/[^/]$/, '$&/');
	const signal = viewSignal();
	const choose = h('select', { 'aria-label': 'FrameDB', onchange(e) { location.hash = `#/objects/${encodeURIComponent(e.target.value)}`; } });
	const picker = h('input', { type: 'file', multiple: true, hidden: true, onchange() { uploadFiles(picker.files); picker.value = ''; } });
	const up = button('Upload', () => picker.click(), { sign: 'up', needs: 'writer', kind: 'main' });
	const [body, outage] = [h('div', h('p.none', 'Reading the objects …')), h('div')];
	const [details, jobs, links] = [h('span'), h('span'), h('div')];
	let isLinked = false; // the folder lies in a link, so nothing can be stored in it
	const layouts = h('fieldset.switch', { 'aria-label': 'Layout', onchange(e) { layout = e.target.value; setQuery({ open: undefined }, { replace: true }); list(); } },
		['List', 'Grid'].map((value) => h('label', h('input', { type: 'radio', name: 'layout', value }), h('span', value))));
	const start = h('input', { id: 'filter', name: 'start', type: 'search', placeholder: 'Names that begin with', 'aria-label': 'Names that begin with', onchange: chooseStart, oninput: () => start.value || chooseStart() });
	const tools = h('div.tools', { hidden: true }, start, layouts, choose, picker, up);
	const uploadFiles = (files) => upload(id, prefix, [...files]);

	// The address names the instance that the view has chosen. Otherwise a link or a reload could lead to another one.
	const nameInstance = () => id && /^#\/objects\/?$/.test(route()) && setRoute(`#/objects/${path(id)}`);
	onQuery(nameInstance, signal);

	let listedStart = '';
	function chooseStart() { setQuery({ start: start.value || undefined, open: undefined }); }
	onQuery(() => listing && (query().start ?? '') !== listedStart && list(), signal);

	// A listing may be expensive, so it is read only when the view opens and after a change.
	let listing;
	signal.addEventListener('abort', () => listing?.abort());
	async function list() {
		if (signal.aborted) return;
		listing?.abort();
		const listSignal = (listing = new AbortController()).signal;
		if (listedStart !== (query().start ?? '')) start.value = listedStart = query().start ?? '';
		const wanted = prefix + listedStart;
		const page = await retry(() => read(id, wanted, listSignal).catch((e) => {
			if (e instanceof Failure) body.replaceChildren(empty('The objects cannot be read', [e.message, e.transient && [h('br'), 'This page tries again every few seconds.']]));
			throw e;
		}), listSignal);

		const shown = layout || (looksLikePictures(page.objects) ? 'Grid' : 'List');
		layouts.querySelector(`[value=${shown}]`).checked = true;
		await draw({ id, prefix, wanted, signal: listSignal, body, uploadFiles, isLinked, reload: list, isGrid: shown === 'Grid' }, page);
	}
	poll(5000, async () => {
		const status = isNarrow() ? await statusOfToken() : await get('v1/status', { signal });
		const ids = [...status.storage.map((s) => s.framedb_id), ...status.clusters.map((c) => c.name)];
		id ||= ids[0];
		tools.hidden = !id;
		if (!id) {
			replaceIfChanged(body, '', () => empty('There is nowhere to keep objects', 'Create a bucket.', 'framedb bucket create archive'));
			return;
		}
		replaceIfChanged(choose, ids.join(), () => (ids.includes(id) ? ids : [id, ...ids]).map((i) => h('option', { selected: i === id }, i)));
		nameInstance();
		drawOutage(outage, id, status);
		const { bodies, links: known = [] } = status.storage.find((s) => s.framedb_id === id) ?? {};
		noteDirectory(id, directoryOf(id, known));
		up.hidden = isLinked = known.some((l) => prefix.startsWith(l.folder));
		replaceIfChanged(jobs, JSON.stringify(bodies ?? null), () => bodies && h('a', { href: `#/jobs/${path(bodies.set ?? id)}` }, `Jobs of ${bodies.set ?? id}`));
		replaceIfChanged(details, id, () => instanceLink(id, `Details of ${id}`));
		if (!listing) {
			onStored(id, prefix, list, signal);
			list();
		}

		const [bucket] = known.length ? await get(`v1/buckets/${path(id)}`, { signal }) : [];
		replaceIfChanged(links, JSON.stringify(bucket?.links ?? []), () => linkTable(id, prefix, bucket?.links ?? []));
	});
	return [head('Objects', details, jobs, tools, button('Create a bucket', createBucket, { needs: 'admin' })), outage, links, body];
}

// drawOutage says at once why a listing may fail, which takes many seconds to do so.
function drawOutage(el, id, status) {
	const instance = status.storage.find((s) => s.framedb_id === id) ?? status.clusters.find((c) => c.name === id);
	const { phase, reason } = instance?.status ?? {};
	const text = ['unknown', 'degraded'].includes(phase) ? `${id} may be unavailable: ${reason}` : '';
	replaceIfChanged(el, text, () => text !== '' && h('p.hint', state('wrong', text)));
}

const statusOfToken = async () => ({ clusters: [], storage: (await instancesOfToken()).map((name) => ({ framedb_id: name })) });

// read fetches the next page of a folder and appends it.
async function read(id, prefix, signal, before = { folders: [], objects: [], next: '' }) {
	const page = await get(`v1/framedbs/${path(id)}/objects?delimiter=/&prefix=${encodeURIComponent(prefix)}&cursor=${encodeURIComponent(before.next)}`, { signal });
	const keys = new Set(before.objects.map((o) => o.key)); // an in-memory instance may list an object twice
	return { folders: [...new Set([...before.folders, ...page.folders])].sort(), objects: [...before.objects, ...page.objects.filter((o) => !keys.has(o.key))].sort((a, b) => (a.key < b.key ? -1 : 1)), next: page.next };
}

async function draw(folder, page) {
	const { id, prefix, wanted, signal, body, uploadFiles, isLinked, reload, isGrid } = folder;
	const canUpload = hasRole('writer') && !isLinked;
	const aside = h('aside.preview', { 'aria-live': 'polite' });
	const rows = new Map();
	const onDrag = (on) => (e) => { if (canUpload) { e.preventDefault(); drop.classList.toggle('over', on); } };
	const parents = prefix.split('/').slice(0, -1).map((_, i, parts) => `${parts.slice(0, i + 1).join('/')}/`);
	const entry = (o) => {
		const b = h('button', { type: 'button', class: 'entry', onclick() { setQuery({ open: o.key.slice(prefix.length) }); aside.scrollIntoView({ block: 'nearest' }); } }, icon(typeOf(o).startsWith('image/') ? 'picture' : 'file'), h('span', o.key.slice(prefix.length) || '(no name)'));
		rows.set(o, b);
		return [b, o.damaged ? 'damaged' : [bytes(o.size), o.linked && ', linked'], o.modified ? date(o.modified) : ''];
	};
	const readNext = (next) => retry(() => read(id, wanted, signal, { folders: [], objects: [], next }), signal);
	const entries = () => (isGrid ? h('div.pad', folderGrid(id, prefix, page, { read: readNext, reload, signal })) : table('Objects', [['Name', 'most'], ['Size', 'n'], ['Changed', 'n']], [
		...page.folders.map((f) => [h('a.entry', { href: link(id, f) }, icon('folder'), h('span', `${shownFolder(id, f)}/`)), '', '']), ...page.objects.map(entry)]));
	const nothing = () => {
		if (wanted !== prefix) return empty('No name begins like that', 'Upper and lower case differ.');
		if (isLinked) return empty('The last scan has found nothing here', 'To look again, type:', `framedb bucket scan ${shell(`${id}/${prefix}`)}`);
		return empty('Nothing is here yet', 'Drop files here, or type:', `framedb object put ${shell(`${id}/${prefix}`)} pictures`);
	};
	const drop = h('div.panel.drop', { ondragover: onDrag(true), ondragleave: onDrag(false), ondrop(e) { onDrag(false)(e); if (canUpload) uploadFiles(e.dataTransfer.files); } },
		h('nav.path', { 'aria-label': 'Folder' }, h('a', { href: link(id, '') }, id), parents.map((f) => [h('i', '/'), h('a', { href: link(id, f) }, shownFolder(id, f) || '(no name)')])),
		page.folders.length + page.objects.length || page.next ? entries() : nothing(),
		page.next && !isGrid && h('p.hint', button('Show more', async () => draw(folder, await retry(() => read(id, wanted, signal, page))))),
		canUpload && page.folders.length + page.objects.length > 0 && h('p.hint', 'Drop files here to upload them.'));
	if (isGrid) return body.replaceChildren(drop);

	body.replaceChildren(h('div.split', drop, aside));
	const first = innerWidth > 1100 && page.objects.find((o) => typeOf(o).startsWith('image/') && o.size < 4e6 && !o.damaged);
	const show = (content) => aside.replaceChildren(content);
	const follow = async () => {
		const { open: name } = query();
		const key = name === undefined ? first?.key : prefix + name;
		for (const [o, b] of rows) setCurrent(b, o.key === key);
		if (key === undefined) return show(h('p.no', 'Choose an object to preview it.'));

		// The object may be on a later page. Meanwhile, the previous one must not offer its button Delete.
		const reading = h('p.none', 'Reading …');
		show(reading);
		const input = page.objects.find((o) => o.key === key) ?? (await lookUp(id, key, signal))?.input;
		if (!reading.isConnected) return;
		if (!input) return show(h('p.none', `${name} is not there any more.`));

		await preview(aside, { bucket: id, input }, signal, () => {
			reload();
			if (!aside.isConnected) return;

			// The address names the deleted object, so that no other takes its place.
			show(reading);
			if (query().open === undefined) setQuery({ open: key.slice(prefix.length) }, { replace: true });
		});
	};
	onQuery(() => aside.isConnected && follow(), signal);
	await follow();
}
