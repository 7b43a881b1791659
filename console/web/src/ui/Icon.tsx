const PATHS = {
  back: 'M10 3 5 8l5 5',
  check: 'm3 8.5 3.2 3.2L13 4.5',
  close: 'm4 4 8 8M12 4l-8 8',
  group: 'M2 3.5h12M5 8h9M5 12.5h9',
  help: 'M5.5 5.8a2.5 2.5 0 1 1 3.6 2.3C8.4 8.5 8 9 8 10M8 13v.1',
  info: 'M8 1.8a6.2 6.2 0 1 0 0 12.4A6.2 6.2 0 0 0 8 1.8M8 7.5V11M8 5v.1',
  leave: 'M6.5 2.5h-4v11h4M10.5 5l3 3-3 3M13.5 8H6',
  lock: 'M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 0 1 5 0v2.5',
  moon: 'M13.5 9.5a5.7 5.7 0 1 1-7-7 5 5 0 0 0 7 7',
  more: 'M2.7 8h.6M7.7 8h.6M12.7 8h.6',
  plus: 'M8 3v10M3 8h10',
  search: 'M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9M10.3 10.3l3.5 3.5',
  tune: 'M2 5h12M2 11h12M10.5 3v4M5.5 9v4',
  up: 'M8 13V3M4 7l4-4 4 4',
  warning: 'M8 2 1.5 13.5h13zM8 6.5v3M8 11.5v.1',
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg className="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
