# Installs, upgrades, removes and purges the package in a Debian that systemd runs. A disk of its own is
# mounted at /var/lib/gracchus, and another one at /srv/disk.
settings=/etc/gracchus/server.properties
is() { # is PROPERTY VALUE checks a property of the service.
  found=$(systemctl show --property "$1" --value gracchus)
  test "$found" = "$2" || { echo "$1 is $found instead of $2" && journalctl --no-pager -u gracchus && exit 1; }
}
none() { # none COMMAND... expects that a command fails, because it finds nothing.
  if "$@"; then exit 1; fi
}

echo "== the first installation starts the broker"
dpkg --install /gracchus-1.0.0.deb
is ActiveState active
is UnitFileState enabled
test "$(stat -c %U:%a /var/lib/gracchus)" = gracchus:750

echo "== systemctl restart uses changed settings"
mkdir /srv/disk/data
chown gracchus:gracchus /srv/disk/data
sed -i 's|^log.dirs=.*|&,/srv/disk/data|' $settings
systemctl restart gracchus
gracchus topic create numbers --partitions 4
seq 10000 | gracchus produce numbers

echo "== the service refuses a log directory in its private /tmp"
cp $settings /root/settings
sed -i 's|^log.dirs=.*|log.dirs=/tmp/kafka-logs|' $settings
none systemctl restart gracchus
until journalctl --output cat -u gracchus | grep "PrivateTmp=yes"; do sleep 0.1; done
cp /root/settings $settings
systemctl reset-failed gracchus
systemctl restart gracchus

echo "== an upgrade restarts a running broker"
first=$(systemctl show --property MainPID --value gracchus)
dpkg --install /gracchus-1.0.1.deb
is ActiveState active
test "$(systemctl show --property MainPID --value gracchus)" != "$first"
journalctl --output cat _PID="$first" | tail -n 1 | grep "msg=stopped"
none journalctl --output cat -u gracchus --grep "level=(WARN|ERROR)"
gracchus version | grep "^gracchus 1.0.1 "
grep "^log.dirs=.*,/srv/disk/data" $settings
gracchus consume numbers --exit | sort -n >/tmp/numbers
seq 10000 | cmp - /tmp/numbers

echo "== it starts no stopped or disabled broker"
systemctl stop gracchus
dpkg --install /gracchus-1.0.1.deb
is ActiveState inactive
is UnitFileState enabled
systemctl disable gracchus
dpkg --install /gracchus-1.0.1.deb
is ActiveState inactive
is UnitFileState disabled
systemctl enable --now gracchus

echo "== removing stops the broker, and keeps settings and data"
dpkg --remove gracchus
is ActiveState inactive
test ! -e /usr/bin/gracchus
grep "^log.dirs=.*,/srv/disk/data" $settings

echo "== another installation goes on with them"
dpkg --install /gracchus-1.0.1.deb
is ActiveState active
is UnitFileState enabled
gracchus consume numbers --exit | sort -n | cmp - /tmp/numbers

echo "== purging leaves only what is elsewhere"
dpkg --purge gracchus
test -z "$(ls -A /var/lib/gracchus)"
test -n "$(ls /srv/disk/data)"
none dpkg --status gracchus
none sh -c 'find / -xdev -name "*gracchus*" -not -path "/gracchus-*.deb" -not -path /var/lib/gracchus | grep .'
echo done
