// A value can occur before the field that shows it to be a secret. To mask it there too, files are read twice.

import { Input } from '../../capture/input.ts'
import { Masking, type MaskingOptions } from '../../http/masking.ts'
import { ExchangeSource } from '../../replay/source/exchange-source.ts'
import type { SourceOptions } from '../../replay/source/input-source.ts'

/** Returns a masking that knows the secrets of these files. Pipes are left out, since they can be read only once. */
export async function maskingFor(
  values: MaskingOptions & SourceOptions['values'],
  paths: readonly string[],
): Promise<Masking> {
  const first = new Masking(values, { isStored: true })
  if (!first.masksRepeats || paths.length === 0) return first
  const files = (await Input.openAll(paths)).filter(({ canReopen }) => canReopen)
  if (files.length === 0) return first
  await using source = new ExchangeSource({ command: '', values, warn: () => {} })
  try {
    for await (const batch of source.read(files.map(({ path }) => path)))
      for (const exchange of batch) first.apply(exchange)
  } catch {
    // The second reading reports what is wrong with a file, after it has written the exchanges before that place.
  }
  return new Masking(values, { isStored: true, firstPass: first })
}
