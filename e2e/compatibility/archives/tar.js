// Reads and writes gzipped tar archives in the POSIX ustar format, with regular files only.
//
// Times and owners are left out, so that an archive says nothing about the machine that wrote it.
import assert from 'node:assert/strict';
import { gunzipSync, gzipSync } from 'node:zlib';
const BLOCK_BYTES = 512;
const REGULAR_FILE = '0';
/** The offset and the length of each field of a file's header. */
const FIELDS = {
    name: [0, 100],
    mode: [100, 8],
    user: [108, 8],
    group: [116, 8],
    size: [124, 12],
    time: [136, 12],
    checksum: [148, 8],
    type: [156, 1],
    magic: [257, 6],
    version: [263, 2],
    folder: [345, 155],
};
/** @throws if a path is too long for the format. */
export function encodeArchive(files) {
    const blocks = [...files.keys()].toSorted().flatMap((file) => {
        const content = files.get(file);
        return [headerOf(file, content.length), content, Buffer.alloc(paddingAfter(content.length))];
    });
    const end = Buffer.alloc(2 * BLOCK_BYTES);
    return gzipSync(Buffer.concat([...blocks, end]), { level: 9 });
}
/** @throws if the archive is damaged, which gzip's checksum shows, or has anything but files. */
export function decodeArchive(archive) {
    const files = new Map();
    let rest = gunzipSync(archive);
    while (rest[0] !== 0) {
        const file = [read(rest, 'folder'), read(rest, 'name')].filter(Boolean).join('/');
        assert.equal(read(rest, 'type'), REGULAR_FILE, `"${file}" is not a regular file`);
        assert.ok(!file.split('/').includes('..'), `"${file}" leads out of the archive`);
        const size = Number.parseInt(read(rest, 'size'), 8);
        files.set(file, rest.subarray(BLOCK_BYTES, BLOCK_BYTES + size));
        rest = rest.subarray(BLOCK_BYTES + size + paddingAfter(size));
    }
    return files;
}
function headerOf(file, size) {
    const header = Buffer.alloc(BLOCK_BYTES);
    const write = (field, value) => {
        const [offset, length] = FIELDS[field];
        const text = typeof value === 'string' ? value : value.toString(8).padStart(length - 1, '0');
        assert.ok(Buffer.byteLength(text) <= length, `the ${field} of ${file} is too long for tar`);
        header.write(text, offset);
    };
    const parts = file.split('/');
    write('name', parts.pop());
    write('folder', parts.join('/'));
    write('mode', 0o644);
    for (const field of ['user', 'group', 'time'])
        write(field, 0);
    write('size', size);
    write('type', REGULAR_FILE);
    write('magic', 'ustar');
    write('version', '00');
    // The checksum's own field counts as spaces.
    write('checksum', ' '.repeat(8));
    const checksum = header.reduce((sum, byte) => sum + byte, 0);
    write('checksum', checksum);
    return header;
}
function read(header, field) {
    const [offset, length] = FIELDS[field];
    return header.toString('utf8', offset, offset + length).split('\0')[0];
}
function paddingAfter(size) {
    return (BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES;
}
//# sourceMappingURL=tar.js.map