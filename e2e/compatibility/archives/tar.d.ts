/** The contents of files by their relative paths, which are separated by `/`. */
export type Files = ReadonlyMap<string, Buffer>
/** @throws if a path is too long for the format. */
export declare function encodeArchive(files: Files): Buffer
/** @throws if the archive is damaged, which gzip's checksum shows, or has anything but files. */
export declare function decodeArchive(archive: Buffer): Files
