// Serves the page that `npm run build` builds from ui/.

import path from 'node:path'

import { HttpReply, type Route, StaticFiles } from '@tsq/daemon'

const FOLDER = path.resolve(import.meta.dirname, '../../static-feeds')
const NOT_BUILT =
  '<!doctype html><title>feeds</title><p>This page is not built; run <code>npm run build</code>.'
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; " +
  "form-action 'none'; frame-ancestors 'none'"

export function pageRoutes(): Route[] {
  const files = new StaticFiles(FOLDER)
  const html = new HttpReply({
    contentType: 'text/html; charset=utf-8',
    body: files.indexHtml ?? NOT_BUILT,
    headers: { 'Cache-Control': 'no-store', 'Content-Security-Policy': POLICY },
  })
  return [
    { method: 'GET', path: '/', plain: true, quiet: true, handle: () => html },
    {
      method: 'GET',
      path: '/static/:file',
      plain: true,
      quiet: true,
      handle: ({ params: { file = '' } }) => files.reply(file),
    },
  ]
}
