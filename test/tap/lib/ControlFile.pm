# ControlFile.pm
#	Sets the secret that initdb draws at random, from which the extension derives its hash seeds.

package ControlFile;

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;

# Replaces the secret in a stopped server's pg_control.  The file's checksum follows it.
sub set_nonce
{
	my ($data_dir, $nonce) = @_;
	my $path = "$data_dir/global/pg_control";
	my $control = slurp_file($path);
	my ($old) = (run_command([ 'pg_controldata', $data_dir ]))[0] =~ /nonce: +(\w+)/;
	my $start = index($control, pack('H*', $old));
	my $checksum = ($start + 32 + 3) & ~3;

	die 'pg_control has an unknown layout'
	  if $start < 0 || substr($control, $checksum, 4) ne _crc32c(substr($control, 0, $checksum));
	substr($control, $start, 32, pack('H*', $nonce));
	substr($control, $checksum, 4, _crc32c(substr($control, 0, $checksum)));
	truncate($path, 0) or die "could not truncate \"$path\": $!";
	append_to_file($path, $control);
	return;
}

sub _crc32c
{
	my ($bytes) = @_;
	my $crc = 0xFFFFFFFF;

	foreach my $byte (unpack('C*', $bytes))
	{
		$crc ^= $byte;
		$crc = ($crc >> 1) ^ ($crc & 1 ? 0x82F63B78 : 0) foreach 1 .. 8;
	}
	return pack('L', $crc ^ 0xFFFFFFFF);
}

1;
