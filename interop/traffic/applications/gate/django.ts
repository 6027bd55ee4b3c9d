import { copyFileSync } from 'node:fs'
import { join } from 'node:path'

import { django, logIn } from '../applications.ts'
import { start } from '../programs.ts'
import { passwordOf, type Site } from './site.ts'

export async function djangoAdmin(snapshot: string): Promise<Site> {
  const application = await django()
  await application.create(join(snapshot, 'db'), false)
  return {
    rules: [],
    regressions: [
      { request: /^GET .*base\.css/, text: 'margin', replacement: 'corrupt' },
      { request: /^POST .*product\/(?:\?|$)/, text: 'Products: 1', replacement: 'Products: 2' },
    ],
    accountOf: (username) => ({ username, password: passwordOf(username) }),
    async serve(folder) {
      copyFileSync(join(snapshot, 'db'), join(folder, 'db'))
      const { words, cwd } = application.serve(join(folder, 'db'))
      const server = await start(words, /^\d+$/m, cwd)
      return { ...server, port: Number(/^\d+$/m.exec(server.output())![0]) }
    },
    async logIn(page, user) {
      await page.goto('/admin/')
      await logIn(page, user)
    },
    async browse(page) {
      for (const path of ['/admin/shop/product/', '/admin/']) await page.goto(path)
    },
    use: (page, user) => application.use(page, user),
  }
}
