// The links of a bucket: folders that show a user's own files.
import { shownFolder, isInDirectory } from './directories.js';
import { h, state, table } from './dom.js';
import { bytes, count, date, sentence } from './format.js';
import { folderAddress } from './preview.js';

function stateOf(link) {
	if (link.state === 'unavailable') return [state('wrong', 'unavailable'), link.reason && h('small.reason', sentence(link.reason))];
	return state(link.state === 'ready' ? 'ok' : 'warning', link.state ?? 'unknown');
}

const originOf = (link) => [link.origin, link.node && h('small.reason', link.shared ? 'shared by the nodes' : `on ${link.node}`)];

const scanOf = ({ scan }) => (scan ? [date(scan.ended), h('small.reason', `The scan found ${count(scan.files, 'file')}, ${bytes(scan.bytes)}`)] : 'none yet');

// linkTable shows the links that lie in a folder, or the one in which it lies.
export function linkTable(id, folder, links) {
	const near = links.filter((link) => link.folder.startsWith(folder) || folder.startsWith(link.folder));
	const nameOf = (link) => (isInDirectory(id, link.folder) ? `${shownFolder(id, link.folder)}/` : link.folder);
	const rows = near.map((link) => [h('a', { href: folderAddress(id, link.folder) }, nameOf(link)), stateOf(link), originOf(link), scanOf(link)]);

	return rows.length > 0 && h('div.panel.links', table('Links', [['Linked folder'], ['State'], ['Origin', 'wide'], ['Last scan', 'wide']], rows));
}
