// The API of `nsqjs`, as a drop-in replacement: only the import changes.

import { Message } from './message.ts'
import { Reader } from './reader.ts'
import { Writer } from './writer.ts'

export { Message, Reader, Writer }
export type { ReaderEvents } from './reader.ts'
export type { WriterCallback, WriterEvents } from './writer.ts'
export type { ConnectionConfigOptions, ReaderConnectionConfigOptions } from './options.ts'

/** The module's classes as one object, for a default import. */
export default { Message, Reader, Writer }
