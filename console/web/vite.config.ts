import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig, type Plugin } from 'vite';

/** Returns the name, version, licence and notices of the package in a directory. */
function licenseOf(directory: string): string {
  const read = (file: string) => readFileSync(join(directory, file), 'utf8').trim();
  const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string>;
  const files = readdirSync(directory, { withFileTypes: true, recursive: false }).flatMap((entry) =>
    entry.isDirectory() && entry.name === 'licenses'
      ? readdirSync(join(directory, 'licenses')).map((file) => join('licenses', file))
      : /^(licen[cs]e|notice)/i.test(entry.name)
        ? [entry.name]
        : [],
  );

  if (files.length === 0) throw new Error(`package ${name} has no licence file`);
  return [`${name} ${version} (${license})`, ...files.sort().map(read)].join('\n\n');
}

/** Writes licenses.txt, which covers every package of which code or a font is in the bundle. */
function licenses(): Plugin {
  return {
    name: 'licenses',
    generateBundle(_options, bundle) {
      const sources = Object.values(bundle).flatMap((file) =>
        file.type === 'chunk' ? file.moduleIds : file.originalFileNames,
      );
      const packages = new Set(sources.flatMap((path) => /node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
      const source =
        [...packages]
          .sort()
          .map(licenseOf)
          .join(`\n\n${'-'.repeat(79)}\n\n`) + '\n';

      this.emitFile({ type: 'asset', fileName: 'licenses.txt', source });
    },
  };
}

export default defineConfig({
  plugins: [licenses()],
  build: {
    target: 'es2022',
    assetsInlineLimit: 0, // the content security policy forbids data: URLs
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    chunkSizeWarningLimit: 700,
    rolldownOptions: {
      // Libraries mark their modules with "use client", which only matters for rendering on a server.
      checks: { moduleLevelDirective: false },
    },
  },
});
