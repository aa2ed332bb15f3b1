// A job on a directory has a bucket of its own, which shows the directory as the folder "d/". Users know only the
// directory, so the page shows its path or its name in that place.
import { shell } from './format.js';

const linkFolder = 'd/';
const linkInKey = /^((?:results\/[^/]+\/)*)d\//; // the keys of results have it too
const paths = new Map(); // by bucket

// noteDirectory takes the path of a bucket's directory, if it has one.
export function noteDirectory(id, path) {
	if (path) paths.set(id, path);
}

// directoryOf follows the rule of internal/persistent/dirbucket.
export function directoryOf(id, links) {
	const path = links.find((l) => l.folder === linkFolder)?.origin?.replace(/^url\.[^:]*:/, 's3://');
	return /-[0-9a-f]{8}$/.test(id) && /^(s3:)?\//.test(path) && path;
}

export const isInDirectory = (id, key) => paths.has(id) && key.startsWith(linkFolder);

export const shownKey = (id, key) => (paths.has(id) ? key.replace(linkInKey, '$1') : key);

// shownPath names an object or a folder together with its bucket.
export const shownPath = (id, key) => `${isInDirectory(id, key) ? paths.get(id).replace(/\/$/, '') : id}/${shownKey(id, key)}`;

// shownFolder returns the last part of a folder's key, without the slash.
export function shownFolder(id, folder) {
	const isLink = paths.has(id) && linkInKey.exec(folder)?.[0] === folder;
	return (isLink ? paths.get(id) : folder).replace(/\/$/, '').split('/').at(-1);
}

// shownFiles returns the file or the pattern of a job's last run as its user has typed it, or ''.
export const shownFiles = ({ files = '' }) => (/[*?[{]/.test(files.replace(/\\./g, '')) ? files : files.replace(/\\(.)/g, '$1'));

// jobArguments names a job in a command.
export const jobArguments = (job) => `${shell(job.directory ?? job.bucket)} ${shell(job.name)}`;
