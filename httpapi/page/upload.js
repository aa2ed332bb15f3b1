// Uploads with progress, which fetch does not report.
import { h, icon, say } from './dom.js';
import { address, errorBody, Failure, objectPath, retry, session } from './api.js';
import { button } from './ask.js';
import { bytes } from './words.js';

// upload stores files sequentially under a prefix and then calls stored(). Failed files stay in the
// list with their errors. Replacing an object requires confirmation.
export async function upload(id, prefix, files, queue, stored) {
	const rows = files.map((file) => {
		const row = h('div', h('span', file.name), h('progress', { max: 1, value: 0, 'aria-label': `Upload of ${file.name}` }), h('span.n', bytes(file.size)));
		queue.append(row);
		return { file, row };
	});
	const send = async ({ file, row }, replace) => {
		const bar = row.children[1];
		const failed = (...why) => bar.replaceWith(h('span.trouble', { role: 'alert' }, icon('wrong'), ...why));
		try {
			await file.slice(0, 1).arrayBuffer().catch(() => { throw new Error('This is a folder or an unreadable file. Use framedb object put for folders.'); });
			await retry(() => put(objectPath(id, prefix + file.name), file, replace, (part) => { bar.value = part; }));
			row.remove();
			say(`${file.name} is stored.`);
			return true;
		} catch (e) {
			const exists = e.status === 412;
			const again = async () => { row.children[1].replaceWith(bar); if (await send({ file, row }, replace || exists)) stored(); };
			failed(exists ? 'An object with this name exists.' : e.message,
				exists && button('Replace', again, { label: `Replace ${file.name}` }), e.transient && button('Retry', again, { label: `Retry ${file.name}` }),
				button('Skip', () => row.remove(), { kind: 'quiet', label: `Skip ${file.name}` }));
			return false;
		}
	};
	let some = false;
	for (const one of rows) some = await send(one, false) || some;
	if (some) stored();
}

const put = (of, file, replace, progress) => new Promise((done, failed) => {
	const ask = new XMLHttpRequest();
	ask.open('PUT', address(of));
	if (session.token) ask.setRequestHeader('Authorization', `Bearer ${session.token}`);
	if (!replace) ask.setRequestHeader('If-None-Match', '*');
	ask.setRequestHeader('Content-Type', file.type || 'application/octet-stream');
	ask.upload.onprogress = (e) => { if (e.lengthComputable) progress(e.loaded / e.total); };
	ask.onerror = () => failed(new Failure(0, {}));
	ask.onload = () => (ask.status < 300 ? done() : failed(new Failure(ask.status, errorBody(ask.status, ask.responseText))));
	ask.send(file);
});
