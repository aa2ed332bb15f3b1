// The list of uploads. It stands outside the views, so that an upload and its failure stay visible on each of them.
import { $, h, icon, announce } from './dom.js';
import { address, errorBody, Failure, objectPath, retry, session } from './api.js';
import { button } from './dialog.js';
import { bytes, count } from './format.js';
import { folderAddress } from './preview.js';

const events = new EventTarget();
const summary = h('h2');
const failures = h('ul');
const waiting = h('ul'); // with the upload in progress
$('uploads').append(summary, failures, waiting);

let last = Promise.resolve(); // files are sent one after the other
const changed = new Set(); // the addresses of the folders that have new objects

// upload adds files to the list. A failed one stays there until the user retries or skips it.
export function upload(id, prefix, files) {
	for (const file of files) enqueue({ id, prefix, file, replace: false });
}

// onStored calls f when the last upload of the list has ended, if any has gone into this folder.
export function onStored(id, prefix, f, signal) {
	events.addEventListener(folderAddress(id, prefix), f, { signal });
}

addEventListener('beforeunload', (e) => {
	if (!$('uploads').hidden) e.preventDefault();
});

function rowOf({ id, prefix, file }, content) {
	return h('li', h('a', { href: folderAddress(id, prefix) }, `${id}/${prefix}${file.name}`), content, h('span.n', bytes(file.size)));
}

function enqueue(item) {
	const bar = h('progress', { max: 1, value: 0, 'aria-label': `Upload of ${item.file.name}` });
	const row = rowOf(item, bar);
	waiting.append(row);
	drawSummary();

	last = last.then(async () => {
		try {
			await store(item, (part) => { bar.value = part; });
			changed.add(folderAddress(item.id, item.prefix));
			announce(`${item.file.name} is stored.`);
		} catch (e) {
			addFailure(item, e);
		}
		row.remove();
		drawSummary();
		if (!waiting.children.length) reportChanges();
	});
}

function reportChanges() {
	for (const folder of changed) events.dispatchEvent(new Event(folder));
	changed.clear();
}

function addFailure(item, e) {
	const { name } = item.file;
	const exists = e.status === 412;
	const verb = exists ? 'Replace' : 'Retry';

	const skip = () => {
		row.remove();
		drawSummary();
	};
	const again = () => {
		row.remove();
		enqueue({ ...item, replace: item.replace || exists });
	};

	const row = rowOf(item, h('span.trouble', { role: 'alert' }, icon('wrong'), h('span', exists ? 'An object with this name exists.' : e.message),
		e instanceof Failure && button(verb, again, { label: `${verb} ${name}` }), button('Skip', skip, { kind: 'quiet', label: `Skip ${name}` })));
	failures.append(row);
}

function drawSummary() {
	const [failed, left] = [failures.children.length, waiting.children.length];
	const parts = [failed && `${count(failed, 'file')} ${failed === 1 ? 'is' : 'are'} not stored`, left && `${count(left, 'file')} to upload`];
	summary.textContent = parts.filter(Boolean).join(', ');
	$('uploads').hidden = failed + left === 0;
}

async function store({ id, prefix, file, replace }, progress) {
	await file.slice(0, 1).arrayBuffer().catch(() => { throw new Error('This is a folder or an unreadable file. Use framedb object put for folders.'); });
	await retry(() => put(objectPath(id, prefix + file.name), file, replace, progress));
}

// Each attempt sends the whole file, and a full cluster answers 429. So an upload is repeated only during an outage.
class UploadFailure extends Failure {
	get transient() { return this.status !== 429 && super.transient; }
}

// put reports its progress, which fetch cannot.
const put = (url, file, replace, progress) => new Promise((done, failed) => {
	const request = new XMLHttpRequest();
	request.open('PUT', address(url));
	if (session.token) request.setRequestHeader('Authorization', `Bearer ${session.token}`);
	if (!replace) request.setRequestHeader('If-None-Match', '*');
	request.setRequestHeader('Content-Type', file.type || 'application/octet-stream');
	request.upload.onprogress = (e) => { if (e.lengthComputable) progress(e.loaded / e.total); };
	request.onerror = request.onabort = () => failed(new UploadFailure(0, {}));
	request.onload = () => (request.status < 300 ? done() : failed(new UploadFailure(request.status, errorBody(request.status, request.responseText))));
	request.send(file);
});
