# The network of a machine without cloud-init data. cloud-init replaces this file.
network:
  version: 2
  ethernets:
    default:
      match: {name: "e*"}
      dhcp4: true
      # Windows matches reservations by MAC address, and the default identifier is a DUID.
      dhcp-identifier: mac
