import module from 'node:module'
import path from 'node:path'

/**
 * Enables Node's compile cache. The cache is in the user's own cache folder, not in Node's
 * default among the temporary files, where other users could plant code.
 */
export function useCompileCache(): void {
  const { HOME: home, XDG_CACHE_HOME: caches = home && path.join(home, '.cache') } = process.env
  if (!caches) return
  // If the folder can't be written to, nothing changes. NODE_COMPILE_CACHE and NODE_DISABLE_COMPILE_CACHE still
  // work.
  module.enableCompileCache(path.join(caches, 'tsq'))
}
