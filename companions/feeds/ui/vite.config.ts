import path from 'node:path'

import react from '@vitejs/plugin-react'
import { defineConfig } from 'vite'

// Injected after bundling: the script must run before the first paint, and Vite warns about scripts it cannot bundle.
const THEME_SCRIPT = '<script src="/static/theme.js"></script>'

export default defineConfig(({ command }) => ({
  root: import.meta.dirname,
  publicDir: path.resolve(import.meta.dirname, '../../../packages/ui/public'),
  base: command === 'build' ? '/static/' : '/',
  plugins: [
    react(),
    {
      name: 'theme',
      transformIndexHtml: {
        order: 'post',
        handler: (html) =>
          command === 'build' ? html.replace('</title>', `</title>\n    ${THEME_SCRIPT}`) : html,
      },
    },
  ],
  build: {
    outDir: path.resolve(import.meta.dirname, '../dist/static-feeds'),
    emptyOutDir: true,
    assetsDir: '',
    assetsInlineLimit: 0,
    license: { fileName: 'licenses.json' },
    modulePreload: { polyfill: false },
    target: 'es2022',
    reportCompressedSize: false,
    rolldownOptions: { checks: { pluginTimings: false } },
  },
  server: { proxy: { '/api': 'http://127.0.0.1:4191' } },
}))
