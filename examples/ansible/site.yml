# Deploys the configuration to nodes on which the vrrpd package is installed:
#     ansible-playbook -i inventory.yml site.yml
- name: Configure the load balancers
  hosts: load_balancers
  become: true
  serial: 1
  roles:
    - vrrpd
