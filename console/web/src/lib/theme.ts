// Light or dark: as chosen, otherwise as the system is, and light on paper.

import { preference, Store } from './store';

const system = matchMedia('(prefers-color-scheme: dark)');

export const chosenTheme = preference('theme', 'system');
export const theme = new Store('light');

function show(name: string) {
  document.documentElement.dataset.theme = name;
  theme.set(name);
}

function update() {
  show(chosenTheme.get() !== 'system' ? chosenTheme.get() : system.matches ? 'dark' : 'light');
}

update();
chosenTheme.subscribe(update);
system.addEventListener('change', update);
addEventListener('beforeprint', () => show('light'));
addEventListener('afterprint', update);
