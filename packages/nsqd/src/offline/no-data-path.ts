import fs from 'node:fs'
import path from 'node:path'

/** Says why a folder is refused. The folder of `tsq up` has a data path for each nsqd, which it names. */
export function whyNoDataPath(folder: string): string {
  const problem = `${folder} is not an nsqd data path: it has no topics directory`
  const isFolder = fs.statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true
  const inner = (isFolder ? fs.readdirSync(folder) : [])
    .map((name) => path.join(folder, name))
    .filter((one) => fs.existsSync(path.join(one, 'topics')))
  return inner.length === 0 ? problem : `${problem}; did you mean ${inner.join(' or ')}?`
}
