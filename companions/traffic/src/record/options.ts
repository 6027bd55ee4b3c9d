import { defineOptions, duration, size, text, textList } from '@tsq/daemon'

import { httpOptions, sniffOptions } from '../command/options.ts'
import { captureOptions } from '../pipeline/options.ts'

/** A file's header and one small publish fit in this. */
const MIN_TOTAL_BYTES = 1_024

export const HTTP_OUTPUT = 'http-%Y%m%d-%H%M%S.tsqrec'

export const recordOptions = defineOptions({
  output: text({
    flag: 'output',
    default: 'nsq-%Y%m%d-%H%M%S.tsqrec',
    doc: 'file to write. %Y %m %d %H %M %S are replaced by its start time, and a name ending in .gz is compressed. With --protocol=http the default begins with http-, and .gor or .gor.gz selects the format of goreplay',
  }),
  maxBytes: size({
    flag: 'max-size',
    default: 0,
    min: 0,
    doc: 'start a new file at this size, such as 100MB; 0 for one file',
  }),
  maxAgeMs: duration({
    flag: 'max-age',
    default: 0,
    doc: 'start a new file after this time; 0 for one file',
  }),
  maxTotalBytes: size({
    flag: 'max-total-size',
    default: 0,
    min: 0,
    doc: 'stop recording before all files together exceed this size, such as 10GB; 0 for unlimited',
    check: (bytes) => (bytes > 0 && bytes < MIN_TOTAL_BYTES ? 'must be at least 1KB' : undefined),
  }),
  redacted: textList({ flag: 'redact', doc: sniffOptions.redacted.doc }),
  ...captureOptions,
  ...httpOptions,
  forMs: sniffOptions.forMs,
})
