import { formatSize } from '@tsq/protocol'

const NOTABLE_BYTES = 1024 * 1024

/** Standard input and output have no size to look up. */
export async function* counting(
  chunks: AsyncIterable<Buffer>,
  count: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    count(chunk.length)
    yield chunk
  }
}

/** Replaces the size of a cluster backup's messages with that of its file, and explains a large difference. */
export function withFileSize<Report extends { readonly bytes: number }>(
  report: Report,
  fileBytes: number,
  warn: (text: string) => void,
): Report {
  if (fileBytes - report.bytes > Math.max(report.bytes / 2, NOTABLE_BYTES)) {
    warn(
      `messages take ${formatSize(report.bytes)} of the backup; the rest is metadata, and records that NATS had not purged yet, such as those of deleted topics`,
    )
  }
  return { ...report, bytes: fileBytes }
}
