// For the script that builds the archive. A released package does not export this.

export { OLDEST_NATS_SERVER } from '@tsq/cluster/nats'

export {
  type ArchiveManifest,
  MANIFEST_FILE,
  NATS_FILE,
  NODE_FILE,
  packArchive,
} from './archive.ts'
