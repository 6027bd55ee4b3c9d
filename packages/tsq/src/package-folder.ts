import path from 'node:path'

/** The quick tests run this file without a build. */
const isSource = import.meta.dirname.endsWith(path.join('packages', 'tsq', 'src'))

/** The folder of this package. In a release all code is in `dist/lib`, which is as deep as `dist/src`. */
export const packageFolder = path.resolve(import.meta.dirname, isSource ? '..' : '../..')
